/** Polls after many finished jobs and messages. The server is their own, because any other test's transaction would be an old snapshot. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { markOf, waitingOf } from '../../../../../tools/conformance/store/inbox-setup.ts'
import { startPostgres } from '../../../../../tools/testing/index.ts'
import { eventually } from '../../../../support/eventually.ts'

const settings = { shared_preload_libraries: 'pg_stat_statements', autovacuum: 'off' }
const server = await startPostgres({ forgetful: true, settings })
const pool = new pg.Pool({ connectionString: server.url })
afterAll(() => pool.end().then(() => server.stop()))
await pool.query('create extension pg_stat_statements')
await postgres(pool).migrate()
const job = () => ({ scope: 'shop', key: randomUUID(), payload: null })

async function holdSnapshot(): Promise<void> {
  const report = await pool.connect()
  await report.query('begin isolation level repeatable read; select 1')
  onTestFinished(() => report.query('rollback').then(() => report.release()))
}

/** The clock schedules full looks. */
function stopClock() {
  const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  onTestFinished(() => clock.mockRestore())
  return clock
}

async function pagesOf(act: () => Promise<unknown>): Promise<number> {
  await pool.query('select pg_stat_statements_reset()')
  await act()
  const text = `select sum(shared_blks_hit + shared_blks_read)::int as pages from pg_stat_statements where query !~ 'pg_stat_statements'`
  return (await pool.query(text)).rows[0].pages
}

/** Two full looks set the low-water mark. A poll may also pay for a plan, so the cheapest of three counts. */
async function expectFloor(poll: () => Promise<unknown>): Promise<void> {
  await poll()
  const full = await pagesOf(poll)
  expect(Math.min(await pagesOf(poll), await pagesOf(poll), await pagesOf(poll))).toBeLessThan(full / 4)
}

/** Leaves dead index entries at the given times, and stops the clock that schedules full looks. */
async function afterJobs(count: number, dueIn: readonly string[]) {
  const store = postgres(pool)
  const once = createOnce({ store, quiet: true })
  const handler = vi.fn(() => {})
  const kind = once.define(`k${randomUUID()}`, { handler })
  const move = (by: string) =>
    pool.query('update effectively_once.operation set due_at = now() + $2::interval where kind = $1', [kind.name, by])
  await kind.startMany(Array.from({ length: count }, job), { delayMs: 3_600_000 })
  for (const by of dueIn) await move(by)
  await pool.query('delete from effectively_once.operation')
  onTestFinished(() => once.close())
  const clock = stopClock()
  const kinds = [{ kind: kind.name, version: 1, leaseMs: 600_000, claimsMax: 5 }]
  const claim = async () => (await store.jobs.claimDue(kinds, 10, { mayOverlook: true })).claimed.length
  const startLate = () => kind.start(job(), { delayMs: 3_600_000 }).then(() => move('-1 hour'))
  return { store, once, kind, kinds, handler, clock, claim, startLate }
}

test('under an old snapshot a claim after 6,000 jobs reads at most 100 pages, and finds a new job', async () => {
  await holdSnapshot()
  const { claim, kind } = await afterJobs(6_000, ['-1 minute'])
  const pages = () => pagesOf(claim)
  await claim()
  expect(await pages()).toBeGreaterThan(300)
  expect(Math.min(await pages(), await pages(), await pages())).toBeLessThanOrEqual(100)
  await kind.start(job())
  expect(await claim()).toBe(1)
})

test('a job below the low-water mark is found by the next full look', async () => {
  await holdSnapshot()
  const { claim, startLate, clock } = await afterJobs(600, [])
  await claim().then(claim)
  await startLate()
  expect(await claim()).toBe(0)
  clock.mockReturnValue(performance.now() + 1_001)
  expect(await claim()).toBe(1)
})

test('a drain waits for a job below the low-water mark', async () => {
  await holdSnapshot()
  const { store, once, kind, handler, startLate } = await afterJobs(600, [])
  const claims = vi.spyOn(store.jobs, 'claimDue')
  const worker = once.worker({ kinds: [kind], pollMs: 50 })
  await worker.start()
  await eventually('it has a low-water mark', () => claims.mock.calls.length > 2)
  await startLate()
  await worker.drain()
  expect(handler).toHaveBeenCalledOnce()
})

test('without an old snapshot the next claim finds a job that is long due', async () => {
  const { claim, startLate } = await afterJobs(600, [])
  await claim().then(claim)
  await startLate()
  expect(await claim()).toBe(1)
})

test('the claim of a kind with a limit, and the shared look of idle workers, get a low-water mark', async () => {
  await holdSnapshot()
  const { store, kinds } = await afterJobs(6_000, ['-1 minute'])
  await expectFloor(async () => await store.jobs.nextDueInMs?.(kinds))
  const limited = kinds.map((kind) => ({
    ...kind,
    limit: { name: kind.kind, everyMs: 0, concurrency: 2, versions: [1] },
  }))
  const other = postgres(pool)
  await expectFloor(() => other.jobs.claimDue(limited, 10, { mayOverlook: true }))
})

test('the look for overdue jobs gets a low-water mark, finds a new kind at the next full look, and keeps it', async () => {
  await holdSnapshot()
  const { store, kind, clock, startLate } = await afterJobs(6_000, ['-1 minute'])
  const overdue = async () => (await store.jobs.overdue(true)).map((one) => one.kind)
  await expectFloor(overdue)
  await startLate()
  clock.mockReturnValue(performance.now() + 10_001)
  expect([await overdue(), await overdue()]).toEqual([[kind.name], [kind.name]])
})

/** Leaves dead index entries of a consumer, a minute ago. */
async function afterMessages(consumer: string): Promise<void> {
  await pool.query(
    `insert into effectively_once.inbox_waiting (id, consumer, source, message_id, fingerprint, reason, due_at, queue, topic, transport, body)
     select gen_random_uuid(), $1, '', n, '', 'behind', now() - interval '1 minute' - random() * interval '1 minute', '', '', '', ''
     from generate_series(1, 3000) n`,
    [consumer],
  )
  await pool.query('delete from effectively_once.inbox_waiting')
}

test.each([
  ['listener', { headsOnly: true, checks: true }],
  ['consumer', { headsOnly: false }],
])('the polls of a %s get a low-water mark, and the next full look finds a row below it', async (_name, options) => {
  await holdSnapshot()
  const consumer = randomUUID()
  await afterMessages(consumer)
  const clock = stopClock()
  const { inbox } = postgres(pool)
  const asked = { ...options, consumer, owner: randomUUID(), limit: 1, leaseMs: 600_000, except: [], mayOverlook: true }
  const claim = async () => (await inbox.claimDue(asked)).claimed.length
  const look = async () => (await inbox.dueConsumers?.([consumer]))?.length
  await expectFloor(claim)
  await expectFloor(look)
  await inbox.wait([waitingOf(markOf('a', { consumer }))])
  expect([await look(), await claim()]).toEqual([1, 1])

  await inbox.wait([waitingOf(markOf('a', { consumer })), waitingOf(markOf('a', { consumer }))])
  await pool.query(`update effectively_once.inbox_waiting set due_at = now() - interval '1 hour' where owner is null`)
  expect([await look(), await claim()]).toEqual([0, 0])
  clock.mockReturnValue(performance.now() + 1_001)
  expect([await look(), await claim(), await claim()]).toEqual([1, 1, 1])
})

/** Only a drain makes a full look, because the clock stands still. */
async function listenerWithLowWaterMark(handle: () => unknown) {
  await holdSnapshot()
  const name = `l${randomUUID()}`
  const store = postgres(pool)
  const once = createOnce({ store, quiet: true })
  onTestFinished(() => once.close())
  await afterMessages(`listener:${name}`)
  stopClock()
  const claims = vi.spyOn(store.inbox, 'claimDue')
  const polled = async () => {
    const before = claims.mock.calls.length
    await eventually('three more polls', () => claims.mock.calls.length > before + 3)
  }
  const listeners = await once.listen({
    [name]: { topics: [name], pollMs: 20, handle: async () => void (await handle()) },
  })
  await polled()
  /** Stores the events of one key as if their transaction had begun an hour ago. The first is due `dueIn`. */
  const sendLate = async (count: number, dueIn: string) => {
    await once.admin.pause({ listener: name }, { actor: 'test', reason: 'test' })
    await once.transaction(job(), async ({ outbox }) => {
      for (let n = 0; n < count; n++) await outbox.add({ topic: name, orderingKey: 'tea', payload: n })
    })
    await eventually('they wait', async () => (await store.inbox.listWaiting({ limit: count })).length === count)
    await pool.query(
      `update effectively_once.inbox_waiting set created_at = created_at - interval '1 hour',
         due_at = case when due_at > 'epoch' then now() + $1::interval else due_at end`,
      [dueIn],
    )
    await once.admin.resume({ listener: name }, { actor: 'test', reason: 'test' })
  }
  return { listeners, polled, sendLate }
}

test('a drain of listeners waits for an event below the low-water mark', async () => {
  const handle = vi.fn()
  const { listeners, sendLate } = await listenerWithLowWaterMark(handle)
  await sendLate(1, '-1 hour')
  await listeners.drain()
  expect(handle).toHaveBeenCalledOnce()
})

test('the events of one key need no full look, although each is woken with its old due time', async () => {
  const handle = vi.fn((): unknown => polled())
  const { polled, sendLate } = await listenerWithLowWaterMark(handle)
  await sendLate(4, '0')
  // `eventually` would never give up, because it reads the stopped clock.
  await vi.waitFor(() => expect(handle).toHaveBeenCalledTimes(4), { timeout: 15_000 })
})

test("the relay's look for parked events gets a low-water mark, and finds the next one", async () => {
  await holdSnapshot()
  const park = (count: number, dueIn: string) =>
    pool.query(
      `insert into effectively_once.outbox_parked (lane, seq, id, topic, payload, encoding, content_type, headers, created_at, reason, next_at)
       select 0, n, gen_random_uuid(), 't', '', 'text', '', '{}', now(), 'refused', now() + $2::interval * (1 + random())
       from generate_series(1, $1::int) n`,
      [count, dueIn],
    )
  const clear = async () => void (await pool.query('delete from effectively_once.outbox_parked'))
  onTestFinished(clear)
  await park(3_000, '-1 minute').then(clear)
  stopClock()
  const { outbox } = postgres(pool)
  const due = async () => (await outbox.due(0, [], 10, 1_000)).rows.length
  await expectFloor(due)
  await park(1, '0')
  expect(await due()).toBe(1)
})

test('the lists of stuck work read no more pages beside 20,000 sleeping jobs than beside 2,000', async () => {
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(() => once.close())
  const renew = once.define('renew', { handler() {} })
  const list = () => once.admin.standstills({ of: 'operations' }).then(() => once.admin.unfinished())
  const pagesAfter = async (thousands: number) => {
    for (let n = 0; n < thousands; n++)
      await renew.startMany(Array.from({ length: 1_000 }, job), { delayMs: 30 * 86_400_000 })
    await pool.query('vacuum analyze effectively_once.operation')
    await list()
    return await pagesOf(list)
  }
  const few = await pagesAfter(2)
  expect(await pagesAfter(18)).toBeLessThan(few + 100)
})
