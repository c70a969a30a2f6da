/**
 * A pooler in transaction mode does not keep named statements with the client: the server has one of that name
 * already (42P05) or does not know it (26000). After the first such error, all our statements go without names.
 */

import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { statements } from '../../../../../src/adapters/stores/postgres/inbox/marks.sql.ts'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { statements as transactionStatements } from '../../../../../src/adapters/stores/postgres/transaction/transaction.sql.ts'
import { preparedName } from '../../../../support/prepared-name.ts'
import { type OrdersDatabase, openOrdersDatabase, POOLS } from '../../../../support/scenes/orders-database.ts'

let db: OrdersDatabase

beforeAll(async () => {
  db = await openOrdersDatabase()
})

afterAll(() => db.close())

test.each(POOLS)(
  '%s pool: statements under way at once that meet a name of somebody else are all answered',
  async (_name, config) => {
    const pool = new pg.Pool({ connectionString: db.url, max: 8, ...config })
    const names = ['inbox.lookup', 'operation.lookup', 'outbox.quarantined'].map(preparedName)
    pool.on('connect', (client) => {
      // Queued before the pool hands the client out, as if another client had used this server session.
      void client.query(names.map((name) => `prepare ${name} as select 1`).join('; '))
    })
    const { inbox, operations, outbox } = postgres(pool)
    const mark = { id: randomUUID(), consumer: 'c', source: '', messageId: 'm', fingerprint: new Uint8Array(32) }
    const answers = await Promise.all([
      ...Array.from({ length: 4 }, () => inbox.lookup([mark])),
      ...Array.from({ length: 4 }, () => operations.lookup(randomUUID())),
      ...Array.from({ length: 4 }, () => outbox.quarantined(1)),
    ])
    expect(answers).toEqual([...Array(4).fill(['new']), ...Array(4).fill(undefined), ...Array(4).fill([])])
    await pool.end()
  },
)

test('names of statements fit the 63 bytes that the server compares, in a schema with the longest name too', () => {
  const sql = statements(`"${'s'.repeat(63)}"`)
  const claim = { id: randomUUID(), owner: randomUUID(), attempts: 1 }
  const names = [
    sql.sealClaim({ ...claim, transactionId: '1' }),
    transactionStatements('"effectively_once"').seal({ transactionId: '1' }),
    sql.ifNewer({ id: randomUUID(), consumer: 'c', entity: 'e', version: 1 }),
    sql.lookup({ ids: [] }),
  ].map((statement) => statement.name ?? '')
  expect(names.map((name) => name.slice(0, 63))).toEqual(names)
  expect(new Set(names).size).toBe(names.length)
})
