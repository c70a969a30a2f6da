/** I15: real processes die of one job, and only that job is parked. */
import { spawn } from 'node:child_process'
import { once as event } from 'node:events'
import { expect, onTestFinished, test } from 'vitest'
import { programOf } from '../../support/processes/program.ts'
import { openJobs } from '../../support/scenes/jobs.ts'

const PROGRAM = await programOf('poisoned-worker.ts')
const LEASE_MS = 30_000
const PROCESSES_MAX = 12

type Planned = readonly [kind: 'one' | 'other', key: string, takesMs: number]

async function play(claimsMax: number, planned: readonly Planned[]) {
  const setup = await openJobs()
  onTestFinished(() => setup.close())
  const once = setup.once()
  const kinds = { one: once.define('one', { handler: () => {} }), other: once.define('other', { handler: () => {} }) }
  for (const [kind, key, payload] of planned) await kinds[kind].start({ scope: 'acme', key, payload })
  const seen = { deaths: 0, wasPrefetched: false, starts: 0 }
  for (let processes = 0; (await once.admin.unfinished({ states: ['processing'] })).length > 0; processes++) {
    expect(processes).toBeLessThan(PROCESSES_MAX)
    const child = spawn(process.execPath, [PROGRAM, setup.url, String(claimsMax)], {
      stdio: ['ignore', 'pipe', 'inherit'],
    })
    onTestFinished(() => void child.kill('SIGKILL'))
    child.stdout.on('data', (data: Buffer) => {
      seen.wasPrefetched ||= data.includes('prefetched')
      seen.starts += String(data).split('.').length - 1
    })
    const [, signal] = await event(child, 'close')
    if (signal === 'SIGKILL') seen.deaths += 1
    await setup.advance(LEASE_MS + 1)
  }
  expect(await once.admin.unfinished({ states: ['parked'] })).toMatchObject([{ key: 'poison', claims: claimsMax }])
  const { rows } = await setup.admin.query<{ ref: string }>('select ref from bookings')
  const booked = planned.map(([, key]) => key).filter((key) => key.startsWith('sound'))
  expect(rows.map(({ ref }) => ref).sort()).toEqual(booked.sort())
  return seen
}

const many = (count: number, kind: Planned[0], name: string, takesMs: number) =>
  Array.from({ length: count }, (_, n): Planned => [kind, `${name} ${kind} ${n}`, takesMs])

test('I15: the jobs that ran beside a poison job are not parked, in its worker or in another one of the process', async () => {
  const { deaths } = await play(3, [
    ...many(3, 'one', 'sound', 150),
    ['one', 'poison', 50],
    ...many(2, 'other', 'sound', 150),
  ])
  expect(deaths).toBe(3)
})

test('I15: the jobs beside a poison job meet only two of its crashes', async () => {
  const { deaths, starts } = await play(6, [
    ['one', 'poison', 50],
    ...many(2, 'one', 'sound', 500),
    ...many(2, 'other', 'sound', 500),
  ])
  expect(deaths).toBe(6)
  expect(starts).toBeLessThanOrEqual(4 * 3)
})

test('I15: a poison job among prefetched jobs is the only one that is parked, after at most one more crash', async () => {
  const sound = many(60, 'one', 'sound', 0)
  const { deaths, wasPrefetched } = await play(2, [
    ...many(60, 'one', 'warm', 0),
    ...sound.slice(0, 5),
    ['one', 'poison', 0],
    ...sound.slice(5),
  ])
  // The claim of a prefetched job counts after all if the job is given back and claimed again.
  expect(wasPrefetched ? [2, 3] : [2]).toContain(deaths)
})
