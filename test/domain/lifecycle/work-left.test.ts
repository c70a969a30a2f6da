/** The result of `once.work({ forMs })` in a process whose clock differs from that of PostgreSQL. */
import pg from 'pg'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { appOn, job } from './work.cases.ts'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const forMs = 60_000

async function appWithClock(aheadMs: number) {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const now = Date.now.bind(Date)
  const clock = vi.spyOn(Date, 'now').mockImplementation(() => now() + aheadMs)
  onTestFinished(() => clock.mockRestore())
  return appOn(postgres(pool))
}

describe.each([
  { clock: 'slow', aheadMs: -2 * DAY_MS },
  { clock: 'fast', aheadMs: 2 * DAY_MS },
])('with a $clock process clock', ({ aheadMs }) => {
  test('the retry of a listener is due by the clock of the database', async () => {
    const { once } = await appWithClock(aheadMs)
    await once.transaction(job(), ({ outbox }) => outbox.add({ topic: 'told', payload: null }))
    const backoff = { minMs: HOUR_MS, maxMs: HOUR_MS }
    const broken = { topics: ['told'], backoff, handle: () => Promise.reject(new Error('no')) }
    const { isDone, nextInMs } = await once.work({ forMs, listeners: { broken } })
    expect([isDone, Math.ceil(Number(nextInMs) / HOUR_MS)]).toEqual([true, 1])
  })

  test('the tick of a schedule is due by the clock of the database', async () => {
    const tick = new Date(Date.now() + 10 * DAY_MS)
    const cron = `0 ${tick.getUTCHours()} ${tick.getUTCDate()} ${tick.getUTCMonth() + 1} *`
    const { once, define } = await appWithClock(aheadMs)
    once.schedule('yearly', { cron, payload: null, kind: define('report') })
    const { nextInMs } = await once.work({ forMs })
    expect(Math.round(Number(nextInMs) / DAY_MS)).toBe(10)
  })
})
