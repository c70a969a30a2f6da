/** What an idle worker sends, counted by a server of its own, against the figure of the manual. The clock of the process is fake. */
import { readFileSync } from 'node:fs'
import { setImmediate } from 'node:timers/promises'
import pg from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { startPostgres } from '../../../../../tools/testing/index.ts'

vi.mock(import('../../../../../src/shared/fake-timer-safe-waits.ts'), async (original) => ({
  ...(await original()),
  backgroundPause: (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms)),
}))

/** The purge and the row of the process come once in this time. */
const MINUTES = 5
const STEP_MS = 100

test('an idle worker with a pollMs of a minute pings once a minute, and sends what the manual says', async () => {
  const server = await startPostgres({ forgetful: true, settings: { shared_preload_libraries: 'pg_stat_statements' } })
  const pool = new pg.Pool({ connectionString: server.url, idleTimeoutMillis: 0 })
  const counter = new pg.Client(server.url)
  await counter.connect()
  await counter.query('create extension pg_stat_statements')
  await postgres(pool).migrate()
  vi.stubEnv('NODE_ENV', 'production')
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] })
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(async () => {
    vi.useRealTimers()
    vi.unstubAllEnvs()
    await once.close()
    await Promise.all([pool.end(), counter.end()])
    await server.stop()
  })
  const pass = async (ms: number) => {
    for (let passed = 0; passed < ms; passed += STEP_MS) {
      await vi.advanceTimersByTimeAsync(STEP_MS)
      await vi.dynamicImportSettled()
      // The listening connection stays out of the pool.
      do await counter.query('select from pg_stat_statements_info').then(() => setImmediate())
      while (pool.totalCount - pool.idleCount > 1)
    }
  }
  once.define('mail', { handler() {} })
  await once.work({ pollMs: 60_000 })
  // The polls are then at their longest, and the first purge is still to come.
  await pass(55_000)
  await counter.query('select pg_stat_statements_reset()')
  await pass(MINUTES * 60_000)

  const { rows } = await counter.query(`
    select sum(calls)::int as all, sum(calls) filter (where query like '%select _1 as one%')::int as pings
    from pg_stat_statements where query !~ 'pg_stat_statements'`)
  const manual = readFileSync(new URL('../../../../../docs/databases/postgres.md', import.meta.url), 'utf8')
  const stated = Number(/`once\.work\(\{ pollMs: 60_000 \}\)` \| about (\d+) /.exec(manual)?.[1])
  expect(rows[0].pings).toBe(MINUTES)
  expect(rows[0].all / MINUTES).toBeGreaterThan(stated * 0.75)
  expect(rows[0].all / MINUTES).toBeLessThan(stated * 1.25)
})
