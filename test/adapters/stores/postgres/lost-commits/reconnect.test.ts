/** The timer of a raise never fires here, so only a new connection can cause one. */
import pg from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { eventually } from '../../../../support/eventually.ts'

const RAISE_MS = 1_000

test('a process whose connection has broken shows its writes to the server as soon as it has a new one', async () => {
  vi.stubEnv('NODE_ENV', 'production')
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  const admin = new pg.Client(database.url)
  await admin.connect()
  const once = createOnce({ store: postgres(pool), quiet: true })
  const real = setTimeout
  const timers = vi
    .spyOn(globalThis, 'setTimeout')
    .mockImplementation((act, ms, ...rest) => (ms === RAISE_MS ? real(() => {}) : real(act, ms, ...rest)))
  onTestFinished(async () => {
    timers.mockRestore()
    vi.unstubAllEnvs()
    await once.close()
    await Promise.all([pool.end(), admin.end()])
    await database.drop()
  })
  const writers = async () => (await admin.query('select from effectively_once.server_writer')).rowCount
  await once.transaction({ scope: 'shop', key: 'order-7f3a', payload: null }, () => null)
  expect(await writers()).toBe(0)

  await eventually('the pool is idle', () => pool.idleCount === pool.totalCount)
  await admin.query(
    'select pg_terminate_backend(pid) from pg_stat_activity where datname = current_database() and pid <> pg_backend_pid()',
  )
  await eventually('the pool has noticed', () => pool.totalCount === 0)
  await pool.query('select')
  await eventually('the counter is raised', async () => (await writers()) === 1)
})
