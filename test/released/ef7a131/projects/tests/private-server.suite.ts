import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { createOnce, type LiveOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import { type PostgresService, startPostgres } from 'effectively-once/testing'
import pg from 'pg'

// #region server
let server: PostgresService
let pool: pg.Pool
let once: LiveOnce<pg.PoolClient>

before(async () => {
  server = await startPostgres({ forgetful: true }) // fast: it does not wait for the disk
  pool = new pg.Pool({ connectionString: server.url })
  once = createOnce({ store: postgres(pool) })
  await once.migrate()
})
after(async () => {
  await pool.end()
  await server.stop() // removes the data
})
// #endregion

test('two attempts at once have one outcome', async () => {
  const operation = { scope: 'shop', key: 'k-1', payload: null }
  const attempt = () => once.transaction(operation, () => 'done', { whenInProgress: 'wait' })
  const outcomes = await Promise.all([attempt(), attempt()])
  assert.equal(outcomes.filter(({ replayed }) => replayed).length, 1)
})
