/** A LISTEN would stay on a session of the pooler, which then gets the notifications of all later events. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'
import { canStartPgBouncer, startPgBouncer } from '../../../../support/services/pgbouncer.ts'

test.skipIf(!canStartPgBouncer)('behind PgBouncer in transaction mode no session listens', async () => {
  const database = await migratedDatabase()
  const bouncer = await startPgBouncer(database.url, { poolSize: 3 })
  const pool = new pg.Pool({ connectionString: bouncer.through(database.url) })
  onTestFinished(() =>
    pool
      .end()
      .then(() => bouncer.stop())
      .then(() => database.drop()),
  )
  const states: string[] = []
  const listener = postgres(pool).outbox.notifier.listen(
    () => {},
    ({ kind }) => states.push(kind),
  )
  await expect.poll(() => states, { timeout: 60_000 }).toEqual(['deaf'])
  await listener.close()

  const clients = await Promise.all([1, 2, 3].map(() => pool.connect()))
  for (const client of clients) await client.query('begin')
  const channels = await Promise.all(
    clients.map(async (client) => (await client.query('select pg_listening_channels()')).rows),
  )
  for (const client of clients) client.release(true)
  expect(channels.flat()).toEqual([])
})
