/** A standby: everything that writes, and everything whose answer could be old, is refused there. */
import pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { createLedger, transfer } from '../../../../src/adapters/ledger/index.ts'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import { checkSchema } from '../../../../src/adapters/stores/postgres/schema/schema.ts'
import { createOnce } from '../../../../src/index.ts'
import type { PostgresService } from '../../../../tools/services/postgres.ts'
import { type Standby, startStandby } from '../../../support/services/standby.ts'
import { startChosenPostgres } from '../../../support/services/versions.ts'

const REFUSED = { code: 'REPLICA_REFUSED' }
const entry = (id: string) => ({ id, movements: transfer('customer:7', 'revenue', 1n, 'EUR') })

let primary: PostgresService
let standby: Standby
let pool: pg.Pool
/** An instant after the only entry of the ledger. */
let asOf: string

beforeAll(async () => {
  primary = await startChosenPostgres({ forgetful: true, settings: { wal_level: 'replica', max_wal_senders: '4' } })
  const writer = new pg.Pool({ connectionString: primary.url })
  await migrate(writer)
  await createLedger(writer).post(entry('a'))
  const { rows } = await writer.query(
    `select to_char(clock_timestamp() at time zone 'UTC', 'YYYY-MM-DD"T"HH24:MI:SS.US"Z"') as at`,
  )
  asOf = rows[0].at
  standby = await startStandby(primary)
  await standby.caughtUp()
  await writer.end()
  pool = new pg.Pool({ connectionString: standby.urlOf('postgres'), pipeline: true })
  pool.on('error', () => {})
})
afterAll(async () => {
  await pool.end()
  await standby.stop()
  await primary.stop()
})

test('B116: a standby refuses a migration and a check of the schema, also when nothing is to be done', async () => {
  await expect(migrate(pool)).rejects.toMatchObject(REFUSED)
  await expect(checkSchema(pool)).rejects.toMatchObject(REFUSED)
})

test('B116, I14: a standby is refused by the gate, the look-up and the statement', async () => {
  const store = postgres(pool)
  const reader = createOnce({ store })
  const operation = { scope: 'orders', key: 'standby', payload: null }
  for (const optimistic of [false, true]) {
    await expect(
      reader.transaction(operation, ({ tx }) => tx.query('select 1').then(() => 1), { optimistic }),
    ).rejects.toMatchObject(REFUSED)
  }
  await expect(reader.statement(operation, { text: 'select 1 as n' })).rejects.toMatchObject(REFUSED)
  await expect(store.operations.lookup('00000000-0000-4000-8000-000000000000')).rejects.toMatchObject(REFUSED)
  await expect(reader.check()).rejects.toMatchObject(REFUSED)
})

test('a standby cannot see running postings, so it refuses a past balance of a ledger and returns the current one', async () => {
  const ledger = createLedger(pool)
  expect(await ledger.balance('revenue', 'EUR')).toBe(1n)
  await expect(ledger.balance('revenue', 'EUR', { asOf })).rejects.toMatchObject(REFUSED)
  await expect(ledger.post(entry('b'))).rejects.toMatchObject(REFUSED)
})
