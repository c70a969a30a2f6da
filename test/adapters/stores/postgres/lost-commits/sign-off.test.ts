/** The row of a process, by which a new server knows whom to wait for. */
import pg from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { UNTIL } from '../../../../support/scenes/lost-commits.ts'

async function open() {
  // A process under test has no row.
  vi.stubEnv('NODE_ENV', 'production')
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(async () => {
    vi.unstubAllEnvs()
    await pool.end()
    await database.drop()
  })
  const start = () => {
    const once = createOnce({ store: postgres(pool), quiet: true })
    onTestFinished(() => once.close())
    return once
  }
  const rows = async () => (await pool.query('select kinds, is_closed from effectively_once.server_writer')).rows
  return { start, rows }
}

test('a worker that only polls has a row with its kinds, until it stops', async () => {
  const { start, rows } = await open()
  const once = start()
  once.define('letter', { handler() {} })
  const working = await once.work()
  await expect.poll(rows, UNTIL).toEqual([{ kinds: expect.arrayContaining(['letter']), is_closed: false }])
  await working.stop()
  await expect.poll(rows, UNTIL).toEqual([{ kinds: [], is_closed: false }])
})

test('a process signs off with the last once of its pool, and a later write revokes that', async () => {
  const { start, rows } = await open()
  const [first, last] = [start(), start()]
  const order = (key: string) => ({ scope: 'shop', key, payload: null })
  await first.transaction(order('tap-1c9e'), () => null)
  await first.close()
  await expect.poll(rows, UNTIL).toMatchObject([{ is_closed: false }])
  await last.close()
  expect(await rows()).toMatchObject([{ is_closed: true }])
  await start().transaction(order('tap-7f3a'), () => null)
  await expect.poll(rows, UNTIL).toMatchObject([{ is_closed: false }])
})
