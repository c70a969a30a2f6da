import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { expect, test } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'

/** Emits `error` in the tick in which it is ready, as if the server's FATAL came in the same packet. */
class DoomedClient extends pg.Client {
  constructor(config?: pg.ClientConfig) {
    super(config)
    const connect = this.connect.bind(this) as (callback: (error: Error) => void) => void
    const doomed = (callback: (error: Error) => void) =>
      connect((error) => {
        callback(error)
        this.emit('error', new Error('terminating connection due to administrator command'))
      })
    Object.assign(this, { connect: doomed })
  }
}

test('a server that ends as a connection becomes ready does not end the process', async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url, Client: DoomedClient })
  const once = createOnce({ store: postgres(pool) })
  const operation = { scope: 'doomed', key: randomUUID(), payload: null }
  expect((await once.run(operation, () => 7)).value).toBe(7)
  await pool.end()
  await database.drop()
})

test('a pool with many stores is listened to once', () => {
  const pool = new pg.Pool()
  const listeners = () => [pool.listenerCount('error'), pool.listenerCount('connect')]
  postgres(pool)
  const ofOne = listeners()
  for (let tenant = 0; tenant < 20; tenant += 1) postgres(pool, { schema: `tenant_${tenant}` })
  expect(listeners()).toEqual(ofOne)
})
