/** A worker with short handlers prefetches jobs. Until it starts them, they are jobs that wait. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { createOnce, type OnceOptions } from '../../../src/index.ts'
import { eventually } from '../../support/eventually.ts'
import { type JobSetup, openJobs } from '../../support/scenes/jobs.ts'

const KEYS = { current: 'k', keys: { k: new Uint8Array(32).fill(7) } }
const SHORT_JOBS = 60
const ROUNDS_MAX = 20

let setup: JobSetup
beforeAll(async () => {
  setup = await openJobs()
})
afterAll(() => setup.close())

/**
 * A worker with one slot, which the job `blocker` holds, and the job `next`. Both were prefetched. A stall of the machine
 * can keep the worker from that, so it gets several rounds.
 */
async function blocked(options: Pick<OnceOptions<never>, 'encryption' | 'secrets'> = {}) {
  const store = postgres(setup.admin)
  const claims = vi.spyOn(store.jobs, 'claimDue')
  const once = createOnce({ store, quiet: true, ...options })
  const ran: string[] = []
  const control = { unblock: () => {} }
  const kind = once.define(`k${randomUUID()}`, {
    handler: async (_op, payload: string) => {
      if (payload !== 'short') ran.push(payload)
      if (payload === 'blocker') await new Promise<void>((resolve) => Object.assign(control, { unblock: resolve }))
      return payload
    },
  })
  const worker = once.worker({ kinds: [kind], concurrency: 1, stopTimeoutMs: 0 })
  onTestFinished(() => worker.stop())
  await worker.start()
  const jobOf = (payload: string) => ({ scope: 'acme', key: randomUUID(), payload })
  for (let round = 0; round < ROUNDS_MAX; round++) {
    const [blocker, next] = [jobOf('blocker'), jobOf('old')]
    await once.transaction(jobOf('start'), async () => {
      for (const job of [...Array.from({ length: SHORT_JOBS }, () => jobOf('short')), blocker, next])
        await kind.start(job)
    })
    await eventually('the slot is held', () => ran.includes('blocker'))
    const prefetched = claims.mock.settledResults.flatMap(
      ({ type, value }) => (type === 'fulfilled' && value.prefetched) || [],
    )
    const stored = (job: typeof next) => store.jobs.find(identify(job.scope, job.key).id)
    const finish = async () => {
      control.unblock()
      await worker.drain()
    }
    if ([blocker, next].every(({ scope, key }) => prefetched.some(({ id }) => id === identify(scope, key).id))) {
      return { once, kind, worker, blocker, next, ran, stored, finish }
    }
    await finish()
    ran.length = 0
  }
  throw new Error('the worker prefetched nothing')
}

test('a job that does not start in time goes back without a trace, and the claim of one that has begun is counted', async () => {
  const { once, blocker, next, ran, stored, finish } = await blocked()
  await eventually('it is given back', async () => (await stored(next))?.leaseLeftMs === null)
  expect(await stored(next)).toMatchObject({ fence: 0n, claims: 0, dueInMs: 0 })
  await eventually('it is counted', async () => (await stored(blocker))?.claims === 1)
  await finish()
  expect(ran).toEqual(['blocker', 'old'])
  expect(await once.admin.history({ scope: next.scope, key: next.key })).toEqual([])
})

test('a job that was prefetched does not start after a pause has returned', async () => {
  const { once, kind, next, ran, stored, finish } = await blocked()
  await once.admin.pause({ kind: kind.name }, { actor: 'ada', reason: 'an outage' })
  await finish()
  expect([ran, await stored(next)]).toMatchObject([['blocker'], { fence: 0n, claims: 0 }])
})

test('a stop gives back the jobs that have not started', async () => {
  const { worker, next, ran, stored } = await blocked()
  await worker.stop()
  await eventually('it is given back', async () => (await stored(next))?.fence === 0n, 10_000)
  expect(ran).toEqual(['blocker'])
})

test.each(['replace', 'keepTime', 'latest'] as const)(
  'SC52: %s replaces a job that is prefetched',
  async (whenExists) => {
    const { kind, next, ran, finish } = await blocked()
    expect(await kind.start({ ...next, payload: 'new' }, { whenExists })).toBe('replaced')
    await finish()
    expect(ran).toEqual(['blocker', 'new'])
  },
)

test('SC52: a start in a transaction replaces a job that is prefetched, also an encrypted one', async () => {
  const { once, kind, next, ran, finish } = await blocked({ encryption: KEYS, secrets: KEYS })
  const operation = { scope: 'acme', key: randomUUID(), payload: null }
  const { value } = await once.transaction(operation, () =>
    kind.start({ ...next, payload: 'new' }, { whenExists: 'replace' }),
  )
  await finish()
  expect([value, ran]).toEqual(['replaced', ['blocker', 'new']])
})

test('SC52: a job that was prefetched and has begun is not replaced, and latest runs after it', async () => {
  const { kind, blocker, ran, finish } = await blocked()
  const newer = { ...blocker, payload: 'new' }
  await expect(kind.start(newer, { whenExists: 'replace' })).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' })
  expect(await kind.start(newer, { whenExists: 'latest' })).toBe('started')
  await finish()
  expect(ran.toSorted()).toEqual(['blocker', 'new', 'old'])
})

test('a job that is cancelled while it is prefetched never starts', async () => {
  const { kind, next, ran, finish } = await blocked()
  expect(await kind.cancel({ scope: next.scope, key: next.key })).toBe('cancelled')
  await finish()
  expect(ran).toEqual(['blocker'])
})

test('run takes a job that is prefetched, and is refused one that has begun', async () => {
  const { kind, blocker, next, ran, finish } = await blocked()
  const refused = expect(kind.run(blocker)).rejects.toMatchObject({ code: 'OPERATION_IN_PROGRESS' })
  expect(await kind.run(next)).toMatchObject({ value: 'old', replayed: false })
  await refused
  await finish()
  expect(ran).toEqual(['blocker', 'old'])
})

test('SC52: a job whose worker fell silent after prefetching it may have begun, so it is not replaced', async () => {
  const store = postgres(setup.admin)
  const kind = createOnce({ store }).define('silent', { handler: () => {} })
  const job = { scope: 'acme', key: randomUUID(), payload: 'old' }
  await kind.start(job)
  await store.jobs.claimDue([{ kind: 'silent', version: 1, leaseMs: 600_000, claimsMax: 3, mayPrefetch: true }], 0, {
    prefetch: 1,
  })
  await expect(kind.start({ ...job, payload: 'new' }, { whenExists: 'replace' })).rejects.toMatchObject({
    code: 'IDEMPOTENCY_KEY_REUSED',
  })
})
