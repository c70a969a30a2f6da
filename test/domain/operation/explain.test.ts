/** Plans: every statement on the operation table that looks for a record finds it by the primary key. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { PgStatement } from '../../../src/adapters/stores/postgres/connection/driver-types.ts'
import { statements } from '../../../src/adapters/stores/postgres/operation/operation.sql.ts'
import { recordInsert } from '../../../src/adapters/stores/postgres/operation/record.ts'
import { SingleStatements } from '../../../src/adapters/stores/postgres/operation/single-statement.ts'
import { fingerprint } from '../../../src/fingerprint/fingerprint.ts'
import { type OrdersDatabase, openOrdersDatabase } from '../../support/scenes/orders-database.ts'

let db: OrdersDatabase
const ROWS = 100_000
const id = '00000000-0000-4000-8000-000000000007'
const attempt = { id, scope: '["x"]', token: randomUUID(), fingerprint: fingerprint(null) }
const record = {
  ...attempt,
  fingerprint: { value: attempt.fingerprint.value, mode: attempt.fingerprint.mode, keyId: null },
  state: 'succeeded' as const,
  outcomeVersion: 1,
  outcome: '1',
  retentionMs: 60_000,
}
const sql = statements('"effectively_once"')
const gate = { id, payloadLock: 1, keyLock: 2, limitMs: '30000' }

beforeAll(async () => {
  db = await openOrdersDatabase()
  await db.admin.query(
    `insert into effectively_once.operation
       (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, outcome, expires_at)
     select gen_random_uuid(), gen_random_uuid(), 'succeeded', 'canonical', '\\x00', '["x"]', 1, '1', now() + interval '1 day'
     from generate_series(1, $1)`,
    [ROWS],
  )
  await db.admin.query('analyze effectively_once.operation')
})

afterAll(() => db.close())

async function planOf(statement: PgStatement, generic: boolean): Promise<string> {
  const client = await db.admin.connect()
  try {
    await client.query(`set plan_cache_mode = ${generic ? 'force_generic_plan' : 'force_custom_plan'}`)
    const { rows } = await client.query({ text: `explain ${statement.text}`, values: statement.values ?? [] })
    return rows.map((row) => row['QUERY PLAN']).join('\n')
  } finally {
    client.release(true)
  }
}

const LOOKING: readonly (readonly [string, PgStatement])[] = [
  ['lookup of one', sql.lookup({ ids: [id] })],
  ['lookup of 500', sql.lookup({ ids: Array.from({ length: 500 }, () => randomUUID()) })],
  ['gateSearch', sql.gateSearch(gate)],
  ['gateLookup', sql.gateLookup(gate)],
  ['token', sql.token({ id })],
  ['finalize', sql.finalize({ id })],
  ['removeExpired', sql.removeExpired({ id })],
]

test.each(LOOKING)(`%s uses the primary key at ${ROWS} rows`, async (_name, statement) => {
  for (const generic of [false, true]) {
    const plan = await planOf(statement, generic)
    expect(plan).toMatch(/operation_pkey/)
    expect(plan).not.toMatch(/Seq Scan/)
  }
})

const WRITING: readonly (readonly [string, PgStatement])[] = [
  ['gate', sql.gate(gate)],
  ['open', sql.open(gate)],
  ['claim', sql.claim(gate)],
  ['lookupIn', sql.lookupIn({ id })],
  ['lock', sql.lock(gate)],
  ['record', recordInsert(sql, record, null)],
  ['recordUsual', recordInsert(sql, record, '1')],
  ['record with a response', recordInsert(sql, { ...record, response: Buffer.of(1), responseRetentionMs: 1 }, '1')],
  [
    'record of a single statement',
    new SingleStatements('effectively_once').of(record, { text: 'select 1 as n' }, 1_000),
  ],
  ['running', sql.running({ classId: 1, objectId: 2 })],
]

test.each(WRITING)('%s reads no table of ours', async (_name, statement) => {
  expect(await planOf(statement, false)).not.toMatch(/Scan on operation\b/)
})

test('the look-up inside the gate and the claim uses the primary key', async () => {
  const client = await db.admin.connect()
  try {
    const inGate = { text: `select effectively_once.gate($1, 1, 2, '30000')`, values: [id] }
    for (const statement of [inGate, sql.claim(gate)]) {
      await client.query('begin deferrable')
      const before = await scans(client)
      await client.query(statement)
      expect(await scans(client)).toBe(before)
      await client.query('rollback')
    }
  } finally {
    client.release(true)
  }
})

/** Sequential scans of the table that this session has not reported yet. It reports none inside a transaction. */
async function scans(client: { query(text: string): Promise<{ rows: { seq_scan: string }[] }> }): Promise<string> {
  const { rows } = await client.query(
    `select seq_scan from pg_stat_xact_user_tables where schemaname = 'effectively_once' and relname = 'operation'`,
  )
  return String(rows[0]?.seq_scan)
}

test('every statement of the module has its plan looked at here', () => {
  const seen = new Set([...LOOKING, ...WRITING].map(([name]) => name.split(' ')[0]))
  expect(Object.keys(sql).sort((a, b) => a.localeCompare(b))).toEqual(
    [...seen].sort((a = '', b = '') => a.localeCompare(b)),
  )
})
