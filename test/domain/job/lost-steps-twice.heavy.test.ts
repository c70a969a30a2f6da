/** Deleted rows stand for the commits that two fail-overs take back. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { createOnce } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'

test('a transaction that is lost a second time runs again, although its later call was answered meanwhile', async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  const other = new pg.Pool({ connectionString: database.url })
  const once = createOnce({ store: postgres(pool), quiet: true })
  onTestFinished(async () => {
    await once.close()
    await Promise.all([pool.end(), other.end()])
    await database.drop()
  })
  const lose = (names: string[]) => other.query('delete from effectively_once.step where name = any($1)', [names])
  const seen = { books: 0, calls: 0 }
  async function call() {
    await lose(++seen.calls === 1 ? ['book', 'mail'] : ['book'])
    return 'sent'
  }
  const run = () =>
    once.run({ scope: 'shop', key: 'order', payload: null }, async (op) => {
      await op.transaction('book', async () => void seen.books++)
      return await op.effect('mail', { request: null, call, delivery: 'at-least-once' })
    })

  await expect(run()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  // As if the first call had got no answer.
  await other.query(`update effectively_once.step
    set state = 'intended', result = null, result_version = 0, answered_attempt = null, request = 'null' where name = 'mail'`)
  await expect(run()).rejects.toMatchObject({ code: 'LEASE_LOST' })
  expect([(await run()).value, seen]).toEqual(['sent', { books: 3, calls: 2 }])
})
