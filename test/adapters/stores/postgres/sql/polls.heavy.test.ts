/**
 * Polls: the statements that a process repeats while it waits read few rows of a backlog, whatever the statistics say. The
 * server counts the rows, so the functions that a statement calls are included.
 */

import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import * as backlogsSql from '../../../../../src/adapters/stores/postgres/admin/inspection/backlogs.sql.ts'
import * as moveSql from '../../../../../src/adapters/stores/postgres/admin/move/move.sql.ts'
import type { PgStatement } from '../../../../../src/adapters/stores/postgres/connection/driver-types.ts'
import * as nextSql from '../../../../../src/adapters/stores/postgres/inbox/listener-claim.sql.ts'
import * as waitingSql from '../../../../../src/adapters/stores/postgres/inbox/waiting.sql.ts'
import { postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import * as claimsSql from '../../../../../src/adapters/stores/postgres/job/claims.sql.ts'
import { limitValues } from '../../../../../src/adapters/stores/postgres/job/controls.ts'
import * as operatorSql from '../../../../../src/adapters/stores/postgres/job/operator.sql.ts'
import * as progressSql from '../../../../../src/adapters/stores/postgres/job/stream-and-schedule-progress.sql.ts'
import * as lanesSql from '../../../../../src/adapters/stores/postgres/outbox/lanes.sql.ts'
import * as outboxSql from '../../../../../src/adapters/stores/postgres/outbox/operator.sql.ts'
import * as parkingSql from '../../../../../src/adapters/stores/postgres/outbox/parking.sql.ts'
import * as retentionSql from '../../../../../src/adapters/stores/postgres/retention/batch.sql.ts'
import { PURGE_BEGIN } from '../../../../../src/adapters/stores/postgres/retention/batch.ts'
import { deliveryOf, markOf, waitingOf } from '../../../../../tools/conformance/store/inbox-setup.ts'
import { migratedDatabase } from '../../../../support/database.ts'

const SCHEMA = 'effectively_once'
const ROWS = 3_000
const READ_MAX = 200
/** The server may keep one plan for a prepared statement from its sixth run on. */
const RUNS = 7

const OWNER = randomUUID()
const ID = 'md5(n::text)::uuid'
const PAST = "now() - interval '1 day' + n * interval '1 second'"
const EVENT = { lane: '0', seq: 'n', id: ID, topic: "'t'", payload: "''", encoding: "'text'", content_type: "''" }
const STORED = { ...EVENT, headers: "''", ordering_key: "'k'", created_at: PAST }
const MESSAGE = { id: ID, consumer: "'c'", source: "''", message_id: 'n', fingerprint: "''" }

/** Row `n` of each table. A third of the jobs is due, and a third of the messages waits behind one key. */
const BACKLOG: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  operation: {
    id: ID,
    token: ID,
    fingerprint_mode: "'canonical'",
    fingerprint: "''",
    scope: "''",
    outcome_version: '0',
    state: `(case when n % 3 = 0 then 'succeeded' else 'processing' end)::${SCHEMA}.operation_state`,
    expires_at: `case when n % 3 = 0 then ${PAST} else 'infinity' end`,
    due_at: `case n % 3 when 1 then ${PAST} when 2 then now() + interval '1 day' end`,
    kind: 'n % 3',
    kind_version: '1',
    created_at: PAST,
  },
  unaccounted: { operation_id: ID, name: "''", provider_key: 'n', begun_at: PAST, scope: "''", applied: 'true' },
  progress: { id: ID, scope: "''", name: 'n', number: '1', position: "'1'" },
  outbox: { ...STORED, seq: 'n + 1000000' },
  outbox_parked: { ...STORED, reason: "'behind'", next_at: `case when n = 1 then ${PAST} end` },
  inbox: { ...MESSAGE, id: "md5('mark' || n)::uuid", expires_at: PAST },
  inbox_waiting: {
    ...MESSAGE,
    reason: "'behind'",
    queue: "''",
    topic: "''",
    transport: "''",
    body: "''",
    created_at: PAST,
    ordering_key: `case when n <= ${ROWS / 3} then 'stopped' else n::text end`,
    due_at: `case when n = 1 or n > ${ROWS / 3 + 20} then now() + interval '1 day' else ${PAST} end`,
  },
}
const TABLES = Object.keys(BACKLOG).map((table) => `${SCHEMA}.${table}`)

function fill(rows: number): string {
  const insert = ([table, row]: [string, Readonly<Record<string, string>>]) =>
    `insert into ${SCHEMA}.${table} (${Object.keys(row).join()}) overriding system value
     select ${Object.values(row).join()} from generate_series(1, ${rows}) n`
  return Object.entries(BACKLOG).map(insert).join('; ')
}

const EMPTY = TABLES.map((table) => `delete from ${table}`).join('; ')
const ANALYZE = `analyze ${TABLES.join()}`
/** The statements before the first polls, and those that bring the backlog. */
const STATISTICS: Readonly<Record<string, readonly [readonly string[], readonly string[]]>> = {
  'were never analysed': [[], [fill(ROWS)]],
  'were analysed while empty': [[ANALYZE], [fill(ROWS)]],
  'were analysed with one row': [
    [fill(1), ANALYZE],
    [EMPTY, fill(ROWS)],
  ],
  'were analysed after a backlog': [
    [fill(ROWS), EMPTY, `vacuum (truncate false) ${TABLES.join()}`, ANALYZE],
    [fill(ROWS)],
  ],
  'are analysed': [[], [fill(ROWS), ANALYZE]],
}

const FULL = { lowWaterMarkMs: null, held: [OWNER] }
const claim = { consumer: 'c', owner: OWNER, limit: 10, leaseMs: 1_000, headsOnly: true, except: [], ...FULL }
const lacking = { ...claim, consumer: 'lacking', types: ['handled'] }
const next = { among: 92, bytesMax: 1_000, perKey: 10, counted: 0, mayPass: true }
const waiting = waitingSql.statements(SCHEMA)
const operator = operatorSql.statements(SCHEMA)
const parking = parkingSql.statements(SCHEMA)
const retention = retentionSql.statements(SCHEMA)
const batch = { graceMs: 0, limit: 10, after: null }
const POLLS: Readonly<Record<string, PgStatement>> = {
  'inbox.claimDue of a consumer that lacks a handler': waiting.claimDue({ ...lacking, headsOnly: false, sleepMax: 10 }),
  'inbox.claimNext of a listener that lacks a handler': nextSql.statements(SCHEMA).claimNext({ ...next, ...lacking }),
  'inbox.claimDue': waiting.claimDue({ ...claim, limit: 100, types: null, sleepMax: 10 }),
  'inbox.dueConsumers': waiting.dueConsumers({
    consumers: ['c', 'lacking'],
    lowWaterMarksMs: [0, null],
    environment: null,
  }),
  'inbox.claimSuspect': waiting.claimSuspect({ ...claim, types: null }),
  'inbox.claimNext': nextSql.statements(SCHEMA).claimNext({ ...claim, ...next, types: null, limit: 30 }),
  'the gates of messages': {
    name: 'behind',
    text: `select ${SCHEMA}.inbox_behind('c', array[md5('900')::uuid, md5('2000')::uuid], array['stopped', '2000'], true)`,
  },
  'inbox.listWaiting': waiting.listWaiting(claim),
  'inspection.backlogs': backlogsSql.statements(SCHEMA).backlogs({ countMax: 10 }),
  'job.overdue': operator.overdue({ lowWaterMarkMs: null, kinds: [], versions: [] }),
  'job.overdue with a low-water mark': operator.overdue({ lowWaterMarkMs: 0, kinds: ['1', '2'], versions: [1, 1] }),
  'job.list of work for a person': operator.list({ states: ['unknown', 'parked'], limit: 10, after: null }),
  'job.list': operator.list({ states: ['processing'], limit: 10, after: null }),
  'job.unaccounted': operator.unaccounted({ limit: 10 }),
  'job.progressRead': progressSql.statements(SCHEMA).progressRead({ id: OWNER }),
  'move.environment': moveSql.statements(SCHEMA).environment(),
  'outbox.lanes': lanesSql.statements(SCHEMA).lanes(),
  'outbox.pending': outboxSql.statements(SCHEMA).pending(),
  'outbox.due': parking.due({ lane: 0, inFlight: '{}', limit: 10, bytesMax: 1_000, lowWaterMarkMs: null }),
  'outbox.stoppedKeys': parking.stoppedKeys({ lane: 0, owner: OWNER, fence: 0, server: null, leaseMs: 1_000 }),
  'retention.operations': retention.operations(batch),
  'retention.operationsOverdue': retention.operationsOverdue(batch),
  'retention.marks': retention.marks(batch),
  'retention.marksOverdue': retention.marksOverdue(batch),
}

/** Live rows only: how long an index keeps dead ones depends on the transactions of other tests. */
const READ = `select sum(seq_tup_read + idx_tup_fetch)::int as rows from pg_stat_xact_user_tables where relname <> 'outbox_lane'`

/** The polls that read too many rows in one of their runs, with the highest number. */
async function widePolls(client: pg.Client): Promise<Record<string, number>> {
  const wide: Record<string, number> = {}
  const read = async () => Number((await client.query(READ)).rows[0].rows)
  for (const [name, statement] of Object.entries(POLLS)) {
    for (let run = 0; run < (statement.name === undefined ? 1 : RUNS); run += 1) {
      await client.query(name.startsWith('retention.') ? PURGE_BEGIN : 'begin')
      const before = await read()
      await client.query(statement)
      const rows = (await read()) - before
      await client.query('rollback')
      if (rows > READ_MAX) wide[name] = Math.max(rows, wide[name] ?? 0)
    }
  }
  return wide
}

test.each(Object.entries(STATISTICS))('polls read few rows of tables that %s', async (_name, [first, backlog]) => {
  const database = await migratedDatabase()
  const [early, late] = [new pg.Client(database.url), new pg.Client(database.url)]
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(async () => {
    await Promise.all([early.end(), late.end(), pool.end()])
    await database.drop()
  })
  await Promise.all([early.connect(), late.connect()])
  await pool.query(`update ${SCHEMA}.outbox_lane set owner = '${OWNER}', lease_until = now() + interval '1 day'`)
  for (const table of TABLES) await pool.query(`alter table ${table} set (autovacuum_enabled = off)`)
  for (const statement of first) await pool.query(statement)
  await widePolls(early)
  for (const statement of backlog) await pool.query(statement)
  const unhandled = { reason: 'no-handler', delivery: deliveryOf({ type: 'unhandled' }) } as const
  await postgres(pool).inbox.wait(
    Array.from({ length: 2 * READ_MAX }, () => waitingOf(markOf('a', { consumer: lacking.consumer }), unhandled)),
  )
  // One claim puts the stopped key to sleep, and still finds a row of another key.
  expect((await postgres(pool).inbox.claimDue({ ...claim, limit: 1, leaseMs: 3_600_000 })).claimed).toHaveLength(1)
  expect({ early: await widePolls(early), late: await widePolls(late) }).toEqual({ early: {}, late: {} })
})

test('a claim of jobs ends the plans that its session made for a nearly empty table, and only after growth', async () => {
  const database = await migratedDatabase()
  const client = new pg.Client(database.url)
  onTestFinished(async () => {
    await client.end()
    await database.drop()
  })
  await client.connect()
  const kinds = { kind: ['none'], version: [1], leaseMs: [1_000], claimsMax: [3], mayPrefetch: [false] }
  const poll = claimsSql.statements(SCHEMA).claimDue({
    ...kinds,
    limit: 1,
    prefetch: 0,
    prefetchBytesMax: 0,
    sparesLast: false,
    lowWaterMarkMs: null,
    sightMs: null,
    ...limitValues([]),
  })
  const rowsForOneJob = async () => {
    await client.query('begin')
    const before = Number((await client.query(READ)).rows[0].rows)
    await client.query({ name: 'job', text: `select from ${SCHEMA}.operation where id = '${OWNER}'` })
    const rows = Number((await client.query(READ)).rows[0].rows) - before
    await client.query('rollback')
    return rows
  }
  await client.query(`alter table ${SCHEMA}.operation set (autovacuum_enabled = off); ${fill(1)}; ${ANALYZE}`)
  await client.query(poll)
  expect(await rowsForOneJob()).toBe(1)
  await client.query('set enable_seqscan = off')
  await client.query(poll)
  // A new plan would use the index now, and read no row.
  expect(await rowsForOneJob()).toBe(1)
  await client.query(`reset enable_seqscan; ${EMPTY}; ${fill(ROWS)}`)
  expect(await rowsForOneJob()).toBe(ROWS)
  await client.query(poll)
  expect(await rowsForOneJob()).toBe(0)
})
