/** Claims after many finished jobs. The server is their own, because any other test's transaction would be an old snapshot. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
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
  const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now())
  onTestFinished(() => {
    clock.mockRestore()
    return once.close()
  })
  const kinds = [{ kind: kind.name, version: 1, leaseMs: 600_000, claimsMax: 5 }]
  const claim = async () => (await store.jobs.claimDue(kinds, 10, { mayOverlook: true })).claimed.length
  const startLate = () => kind.start(job(), { delayMs: 3_600_000 }).then(() => move('-1 hour'))
  return { store, once, kind, handler, clock, claim, startLate }
}

test('under an old snapshot a claim after 6,000 jobs reads at most 100 pages, and finds a new job', async () => {
  await holdSnapshot()
  const { claim, kind } = await afterJobs(6_000, ['-1 minute'])
  const pages = async () => {
    await pool.query('select pg_stat_statements_reset()')
    await claim()
    const text = `select sum(shared_blks_hit + shared_blks_read)::int as pages from pg_stat_statements where query ~ 'job_claim'`
    return (await pool.query(text)).rows[0].pages
  }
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
