import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { migratedDatabase } from '../../../support/database.ts'
import { eventually } from '../../../support/eventually.ts'
import { startProgram } from '../../../support/processes/start.ts'
import type { TickingWorker } from '../../../support/processes/ticking-worker.ts'
import { sized } from '../../../support/sized.ts'
import { rewind } from './rewind.ts'
import { hourly } from './stored.cases.ts'

const SCHEDULES = sized(1_000, 1_000, 10_000)
const KILLS = sized(3, 3, 12)
const TICKS = 2

test(`under ${KILLS} kills, ${SCHEDULES} stored schedules miss and double no tick`, { timeout: 600_000 }, async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  await pool.query('create table ticks (key text not null)')
  const once = createOnce({ store: postgres(pool), quiet: true })
  const kind = once.define('tick', { handler() {} })
  const { cron, before, ticks } = hourly()
  const keys = Array.from({ length: SCHEDULES }, (_, at) => `customer-${at}`)
  for (let from = 0; from < SCHEDULES; from += 500) {
    await once.transaction({ scope: 'setup', key: `from-${from}`, payload: null }, async () => {
      for (const key of keys.slice(from, from + 500)) await kind.schedule(key, { cron, catchUp: 'all', payload: null })
    })
  }
  await rewind(once, kind.name, before(TICKS))

  const countOf = async (from: string) => Number((await pool.query(`select count(*) from ${from}`)).rows[0].count)
  const start = async (diesAtJob: number) => {
    const worker = await startProgram<TickingWorker>('ticking-worker.ts', 'today', { DATABASE_URL: database.url })
    await worker.ask('work', diesAtJob).catch(() => {})
    return worker
  }
  // Two workers at a time. Each dies in its first or second batch, with some of the jobs written.
  const killed = async (first: number) => {
    for (let kill = first; kill < KILLS; kill += 2) {
      const { exited } = await start(1 + ((kill * 271) % 750))
      expect((await exited)[1]).toBe('SIGKILL')
    }
  }
  await Promise.all([killed(0), killed(1)])
  expect(await countOf('effectively_once.schedule where due_at <= now()')).toBeGreaterThan(0)
  await Promise.all([start(0), start(0)])
  const left = `(select from effectively_once.schedule where due_at <= now()
    union all select from effectively_once.operation where expires_at = 'infinity' limit 1) one`
  await eventually('every tick has run', async () => (await countOf(left)) === 0, 500_000)

  const done = (await pool.query<{ key: string }>('select key from ticks')).rows.map(({ key }) => key)
  expect(done.sort()).toEqual(keys.flatMap((key) => ticks(TICKS).map((at) => `${key}@${at}`)).sort())
})
