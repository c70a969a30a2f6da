/** Healthy rows never use up the bound of a check. */
import { randomUUID } from 'node:crypto'
import { afterAll, describe, expect, onTestFinished, test, vi } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { markOf, waitingOf } from '../../../tools/conformance/store/inbox-setup.ts'
import { causes } from '../../../tools/console/reads/causes.ts'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import { postgresHarness } from '../../support/harnesses/postgres.ts'
import { hanging, onPostgres, UNTIL } from '../../support/scenes/list.ts'
import { sized } from '../../support/sized.ts'
import { causeProblems, job, PROBLEMS } from './warnings.ts'

const HOUR_MS = 3_600_000

const inQuickRun = async (): Promise<object> => ({
  memory: memoryHarness,
  PostgreSQL: postgresHarness({ pipeline: true }),
})

async function inReleaseRun(): Promise<object> {
  const { sharedMongo } = await import('../../support/mongodb.ts')
  const { mongoHarness } = await import('../../support/harnesses/mongodb.ts')
  const { pgliteHarness, pglitePool } = await import('../../support/harnesses/pglite.ts')
  const embedded = pglitePool({ pipeline: true })
  afterAll(() => embedded.end())
  return { PGlite: pgliteHarness(embedded), ...(sharedMongo && { MongoDB: mongoHarness(sharedMongo) }) }
}

describe.each(Object.entries(await sized(inQuickRun, inReleaseRun)()))('in %s', (_name, harness: StoreHarness) => {
  async function open(options = {}) {
    const opened = await harness.open()
    onTestFinished(() => opened.close())
    const once = createOnce({ store: opened.store, quiet: true, ...options })
    const look = async (of: 'operations' | 'inbox' | 'outbox') => {
      const { standstills, cut } = await once.admin.standstills({ of, stillMs: 0, rowsMax: 4 })
      return { cut, found: standstills.map(({ state, name = '-', consumer = name }) => `${state} ${consumer}`).sort() }
    }
    return { once, store: opened.store, look, opened }
  }

  test('delayed jobs and harmless requests hide no problem, and cut nothing', async (context) => {
    const { once, look, opened } = await open()
    const handler = vi.fn(() => never)
    const remind = once.define('remind', { leaseMs: HOUR_MS, handler })
    await remind.startMany(Array.from({ length: 1_001 }, job), { delayMs: HOUR_MS / 2 })
    for (let n = 0; n < 5; n++) {
      const refused = once.run(job(), (op) => op.memo('price', () => 1).then(() => Promise.reject(new Error('no'))))
      await expect(refused).rejects.toThrow()
    }
    await causeProblems(once)
    const running = remind.run(job())
    onTestFinished(async () => void (await running))
    const never: Promise<void> = hanging(context)
    const found = [...PROBLEMS, 'job-hangs remind'].sort()
    await vi.waitFor(() => expect(handler).toHaveBeenCalled(), UNTIL)
    await opened.advance(1_000)
    expect(await look('operations')).toEqual({ found })

    const groups = (await causes(once.admin, { of: 'operations' })).causes.filter(({ count }) => count === 1)
    const named = groups.map(({ filter }) => `${filter.cause} ${filter.kind}`)
    expect(named).toEqual(expect.arrayContaining(['job-fails pay', 'waiting label']))
    for (const { filter } of groups) expect((await once.admin.matching(filter)).items).toHaveLength(1)
  })

  test('the backlog of one kind, consumer or lane hides no other', async () => {
    const { once, store, look } = await open({ outbox: { lanes: 2 } })
    await once.define('mail', { handler() {} }).startMany(Array.from({ length: 5 }, job))
    await causeProblems(once)
    expect((await look('operations')).found).toEqual([...PROBLEMS, 'no-worker mail'])

    const consumers = ['a', 'a', 'a', 'a', 'a', 'b']
    await store.inbox.wait(consumers.map((consumer) => waitingOf(markOf('a', { consumer }), { reason: 'no-handler' })))
    expect((await look('inbox')).found).toEqual(['no-handler a', 'no-handler b'])

    await once.transaction(job(), async ({ outbox }) => {
      for (let n = 0; n < 30; n++) await outbox.add({ topic: 'paid', orderingKey: `order-${n}`, payload: null })
    })
    await store.outbox.lanes()
    await store.outbox.acquire(0, randomUUID(), HOUR_MS)
    expect((await look('outbox')).found).toContain('no-relay paid')
  })

  test('each process has a row among the ends of the history', async () => {
    const rows = await (await open()).store.processes?.()
    await rows?.write(randomUUID(), 'first', HOUR_MS)
    await rows?.write(randomUUID(), 'other', HOUR_MS)
    expect((await rows?.ends(HOUR_MS))?.map(({ sample }) => sample).sort()).toEqual(['first', 'other'])
  })
})

test('punctual schedules hide no late one, and running processes no lost consumer', async (context) => {
  const { once, pool } = await onPostgres(context)
  const kind = once.define('report', { handler() {} })
  const schedule = once.schedule('hourly', { everyMs: HOUR_MS, kind, payload: null })
  await schedule.start()
  await schedule.stop()
  await pool.query(`
    insert into effectively_once.progress (id, scope, name, number, position)
    select lpad(n::text, 32, '0')::uuid, scope, 'a' || n, number, jsonb_set(position::jsonb, '{at}', '"2999-01-01T00:00:00Z"')::text
    from effectively_once.progress, generate_series(1, 10000) n where name = 'hourly';
    update effectively_once.progress set position = jsonb_set(position::jsonb, '{at}', '"2020-01-01T00:00:00Z"')::text
    where name = 'hourly';
    insert into effectively_once.process (id, at, sample)
    select md5((n > 0)::text)::uuid, now() - interval '1 hour' + n * interval '1 second',
      format('{"format":1,"parts":[%s]}', case n when 0 then '{"part":"consumer","name":"billing","counts":{}}' end)
    from generate_series(0, 1000) n`)
  const { findings = [] } = await once.admin.standstills()
  expect(findings.map(({ state }) => state)).toEqual(['schedule-late', 'queue-unread'])
})
