/** Plans of leased operations: no statement reads a table of ours from end to end, and a claim computes its rows once. */

import { randomUUID } from 'node:crypto'
import type pg from 'pg'
import { afterAll, beforeAll, expect, test } from 'vitest'
import type { PgStatement } from '../../../../../src/adapters/stores/postgres/connection/driver-types.ts'
import * as claims from '../../../../../src/adapters/stores/postgres/job/claims.sql.ts'
import * as controls from '../../../../../src/adapters/stores/postgres/job/controls.sql.ts'
import { limitValues } from '../../../../../src/adapters/stores/postgres/job/controls.ts'
import * as effects from '../../../../../src/adapters/stores/postgres/job/effects.sql.ts'
import * as family from '../../../../../src/adapters/stores/postgres/job/family.sql.ts'
import * as inTransaction from '../../../../../src/adapters/stores/postgres/job/in-transaction.sql.ts'
import * as inserts from '../../../../../src/adapters/stores/postgres/job/inserts.sql.ts'
import * as leases from '../../../../../src/adapters/stores/postgres/job/leases.sql.ts'
import * as operator from '../../../../../src/adapters/stores/postgres/job/operator.sql.ts'
import * as ownerWrites from '../../../../../src/adapters/stores/postgres/job/owner-writes.sql.ts'
import {
  answerValues,
  columnsOf,
  familyValues,
  jobValues,
  outcomeValues,
  releaseValues,
  stepsColumns,
  stepValues,
} from '../../../../../src/adapters/stores/postgres/job/parameters.ts'
import * as queue from '../../../../../src/adapters/stores/postgres/job/queue.sql.ts'
import * as steps from '../../../../../src/adapters/stores/postgres/job/steps.sql.ts'
import { writeColumns } from '../../../../../src/adapters/stores/postgres/job/write-columns.ts'
import type { Changing } from '../../../../../src/contracts/store/job/job-changes.ts'
import type { Lease } from '../../../../../src/contracts/store/job/job-store.ts'
import { accountForCall } from '../../../../../src/domain/act/account.ts'
import { cancelJob } from '../../../../../src/domain/act/cancel.ts'
import { reportCall } from '../../../../../src/domain/act/proof.ts'
import { resolveJob } from '../../../../../src/domain/act/resolve.ts'
import { signalJob } from '../../../../../src/domain/act/signal.ts'
import { undoOnJob } from '../../../../../src/domain/act/undo.ts'
import { ACT, FINAL } from '../../../../contracts/store/job/setup.ts'
import {
  EFFECT,
  type JobsDatabase,
  newJob,
  newStep,
  openJobs,
  recordOf,
} from '../../../../support/scenes/postgres-jobs.ts'

let database: JobsDatabase
const FINISHED = 60_000
const UNFINISHED = 5_000
const schema = '"effectively_once"'
const sql = {
  ...claims.statements(schema),
  ...controls.statements(schema),
  ...effects.statements(schema),
  ...family.statements(schema),
  ...inserts.statements(schema),
  ...leases.statements(schema),
  ...operator.statements(schema),
  ...ownerWrites.statements(schema),
  ...queue.statements(schema),
  ...inTransaction.statements(schema),
  ...steps.statements(schema),
}

beforeAll(async () => {
  database = await openJobs()
  const { admin } = database
  await admin.query(
    `insert into effectively_once.operation (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, outcome, expires_at)
     select gen_random_uuid(), gen_random_uuid(), 'succeeded', 'canonical', '\\x00', '[]', 1, '1', now() + interval '1 day'
     from generate_series(1, $1)`,
    [FINISHED],
  )
  await admin.query(
    `insert into effectively_once.operation (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, expires_at,
       fence, lease_until, due_at, claims, failures, kind, kind_version)
     select gen_random_uuid(), gen_random_uuid(), (array['processing', 'unknown', 'parked'])[1 + n % 3]::effectively_once.operation_state,
       'canonical', '\\x00', '[]', 0, 'infinity', 1, now() - interval '1 second', now() - n * interval '1 second', 1, 0, 'k' || n % 20, 1
     from generate_series(1, $1) n`,
    [UNFINISHED],
  )
  await admin.query(
    `insert into effectively_once.step (operation_id, name, position, type, state, result_version, result, fence, delivery, request,
       request_hash, provider_key, key_generation, attempts, looks, first_attempt_at, last_attempt_at)
     select id, 'charge', 0, 'effect', 'done', 1, '1', 1, 'keyed', '{}', 'h', id::text, 0, 1, 0, now(), now() from effectively_once.operation`,
  )
  await admin.query(
    `insert into effectively_once.job_event (operation_id, fence, event) select id, 1, 'failed' from effectively_once.operation`,
  )
  await admin.query('analyze')
})

afterAll(() => database.close())

const lease = { id: randomUUID(), token: randomUUID(), fence: 1n }
const job = newJob({ kind: 'k1', payload: '{}' })
const insert = {
  ...familyValues(job),
  ...jobValues(job, '1', 1_000, 0),
  headStartMs: 1,
  delayMaxMs: 1,
  transactionId: null,
  mark: null,
  waits: true,
}
const outcome = outcomeValues(lease, recordOf(job))
const step = stepValues(lease, newStep('s', { type: 'effect', effect: EFFECT }))
const queueOfK1 = { kind: 'k1', version: 1, limit: 1_000 }
const kinds = columnsOf([1, 2, 3].map((n) => ({ version: 1, leaseMs: 1_000, claimsMax: n + 2, mayPrefetch: true })))
const claim = {
  ...kinds,
  kind: ['k1', 'k2', 'k3'],
  limit: 7,
  prefetch: 0,
  prefetchBytesMax: 100,
  sparesLast: false,
  lowWaterMarkMs: null,
  sightMs: null,
  ...limitValues([]),
}
const claimOf7 = sql.claimDue(claim)
const hundred = <T extends object>(one: T) => columnsOf(Array.from({ length: 100 }, () => one))

const DONE = {
  name: 's',
  change: { to: 'done', result: '1', resultVersion: 1, attempt: 1, overProofOf: EFFECT.providerKey },
} as const
const WAITS = {
  state: 'processing',
  dueInMs: 1,
  failed: false,
  reason: 'r',
  waitsFor: 'w#time',
  repeats: true,
} as const

/** Each part of `job.write`, for these operations. */
function writesOf(leases: readonly Lease[]) {
  const intent = newStep('s', { type: 'effect', state: 'intended', effect: EFFECT })
  const ends = leases.map((one, at) => ({
    lease: { ...one, after: ['first'], carried: { settled: ['s'] } },
    answer: answerValues(one, DONE),
    ...(at % 2 === 0 ? { outcome: outcomeValues(one, recordOf(job)) } : { release: releaseValues(one, WAITS) }),
  }))
  const adding = (row: typeof intent) => leases.map((one) => ({ lease: one, step: stepValues(one, row) }))
  return [adding(newStep('first')), adding(intent), ends].map((writes) => sql.write(writeColumns(writes)))
}

const STATEMENTS: readonly (readonly [string, PgStatement])[] = [
  ['insert', sql.insert(hundred(insert))],
  ['insertNew', sql.insertNew(hundred(insert))],
  ['insert1', sql.insert1(insert)],
  ['complete1', sql.complete1(outcome)],
  ['writeStep', sql.writeStep(step)],
  ['held', sql.held(columnsOf([outcome]))],
  [
    'takeOver',
    sql.takeOver({
      id: lease.id,
      former: lease.token,
      token: randomUUID(),
      leaseMs: 1_000,
      claimsMax: 3,
      onlyStores: false,
    }),
  ],
  [
    'release',
    sql.release({
      ...step,
      state: 'processing',
      dueInMs: 1,
      failures: 1,
      counted: 1,
      excused: 0,
      waitedMs: 0,
      reason: 'r',
      event: 'failed',
      compensates: null,
      waitsFor: null,
      detail: null,
      repeats: true,
    }),
  ],
  ['effectAttempt', sql.effectAttempt({ ...step, attempt: 2, keyAgeMaxMs: 1 })],
  ['effectNewKey', sql.effectNewKey(step)],
  ['effectLooked', sql.effectLooked({ ...step, looks: 1 })],
  ['effectUnknown', sql.effectUnknown(step)],
  ['endDoubt', sql.endDoubt({ ...step, untilAgeMs: 1 })],
  ['effectDecided', sql.effectDecided({ ...step, attempt: 1, overProofOf: null })],
  ['find', sql.find({ ids: [lease.id] })],
  ['find of 500', sql.find({ ids: Array.from({ length: 500 }, () => lease.id) })],
  ['steps', sql.steps(stepsColumns([{ id: lease.id, withOutput: true }]))],
  ['steps of 100', sql.steps(stepsColumns(Array.from({ length: 100 }, () => ({ id: lease.id, isReplay: true }))))],
  ['output', sql.output({ id: [lease.id], after: ['#out:'], isSeek: [true], bytesMax: 1_000 })],
  ['mergeOutput', sql.mergeOutput({ id: lease.id, first: '#out:1', name: '#out:2', result: '{}', resultVersion: 1 })],
  ['endFrozen', sql.endFrozen({ tag: 7, fence: 2 })],
  ['list', sql.list({ states: ['processing', 'unknown', 'parked'], limit: 50, after: null })],
  ['list after', sql.list({ states: ['parked'], limit: 50, after: lease.id })],
  ['lastEnds', sql.lastEnds({ ids: [lease.id], events: ['failed'] })],
  ['history', sql.history(lease)],
  ['unaccounted', sql.unaccounted({ limit: 50 })],
  ['effect', sql.effect(step)],
  ['effect by its key', sql.effect({ id: null, name: null, providerKey: 'k' })],
  ['park', sql.park({ id: lease.id, reason: 'expired', transactionId: null })],
  ['isPaused', sql.isPaused({ name: 'k1' })],
  ['holdBack', sql.holdBack({ name: 'k1', forMs: 1, id: lease.id, call: 'c', scope: '[]' })],
  ['heldBack', sql.heldBack({ limit: 20 })],
  ['postpone', sql.postpone({ name: 'k1', byMs: 1 })],
  ['note', sql.note({ name: 'k1', fact: 'final' })],
  ['notes', sql.notes({ name: 'k1' })],
  ['limited', sql.limited()],
  ['storeStep', sql.storeStep(step)],
  ['removeExpired', sql.removeExpired(lease)],
  ['transactionId', sql.transactionId()],
  ['dueOldest', sql.dueOldest(queueOfK1)],
  ['dueOfScopes', sql.dueOfScopes({ ...queueOfK1, beside: [] })],
  ['members', sql.members({ ids: [lease.id] })],
  ['latestRuns', sql.latestRuns({ ids: [lease.id] })],
  ['moveAhead', sql.moveAhead({ id: lease.id, kind: 'k1', version: 1, headStartMs: 0 })],
  ['moveDoubtAhead', sql.moveDoubtAhead({ ...queueOfK1, limit: 20_000, afterMs: 0, overdueMs: 1_000 })],
  ['changeUnstarted', sql.changeUnstarted({ writes: '[]', parent: lease.id, ids: [lease.id] })],
  ['relatives', sql.relatives({ parent: lease.id, limit: 10 })],
  ['linkBatch', sql.linkBatch({ id: [lease.id], links: ['[]'] })],
]

test.each(STATEMENTS)('%s reads no table of ours from end to end', async (_name, statement) => {
  for (const generic of [false, true]) {
    const plan = await planOf(statement, [
      `set plan_cache_mode = ${generic ? 'force_generic_plan' : 'force_custom_plan'}`,
    ])
    expect(plan).not.toMatch(/Seq Scan on (operation|step|job_event)/)
  }
})

/** Statements that are one call of a function of ours; its scans are counted. */
const CALLS: readonly (readonly [string, () => PgStatement])[] = [
  ['claimDue', () => claimOf7],
  [
    'claimDue of a limited kind',
    () => sql.claimDue({ ...claim, limitOf: [1], limited: ['k1'], everyMs: [0], concurrency: [3] }),
  ],
  ['claimDue in turns', () => sql.claimDue({ ...claim, limitOf: [1], limited: ['k1'], everyMs: [0], perScope: [3] })],
  ['claimDue with prefetch', () => sql.claimDue({ ...claim, prefetch: 20 })],
  ['overdue', () => sql.overdue({ lowWaterMarkMs: null, kinds: [], versions: [] })],
  ['claimAlong', () => sql.claimAlong({ ...insert, limit: 49, bytesMax: 100, lowWaterMarkMs: null })],
  ['sealBatch', () => sql.sealBatch({ ...hundred(outcome), retentionMs: 1, transactionId: null })],
  ['discardPlans', () => sql.discardPlans()],
  ['gate', () => sql.gate({ ...step, timeoutMs: '1000', tag: 7, unlessPaused: null })],
  ['seal', () => sql.seal({ ...step, transactionId: null })],
  ['sealStep', () => sql.sealStep({ ...step, transactionId: null, links: null })],
  ['enqueueIn', () => sql.enqueueIn(insert)],
  ['enqueueNew', () => sql.enqueueNew(insert)],
  ['enqueueList', () => sql.enqueueList({ ...columnsOf([insert]), transactionId: null })],
  ['insertCaused', () => sql.insertCaused(columnsOf([{ ...insert, causes: 'o1', parent: lease.id }]))],
  ['replace', () => sql.replace(insert)],
  ['latest', () => sql.latest({ ...insert, spareId: randomUUID() })],
  ['sealAnswer', () => sql.sealAnswer(answerValues(lease, DONE))],
  ['write of 100', () => writesOf(Array.from({ length: 100 }, () => lease))[2] as PgStatement],
  ['settlePrefetched', () => sql.settlePrefetched(hundred({ id: lease.id, token: lease.token, wasDueAtMs: 1 }))],
  ['renew of 100', () => sql.renew(hundred({ ...step, leaseMs: 1_000 }))],
]

test.each(CALLS)('%s reads no table of ours from end to end inside its function', async (name, make) => {
  const client = await database.admin.connect()
  try {
    const before = await scans(client)
    await client.query(name === 'gate' ? 'begin deferrable' : 'begin')
    await client.query(make()).catch((error: { code?: string }) => expect(error.code).toBe('EO008'))
    await client.query('rollback')
    expect(await scans(client)).toBe(before)
  } finally {
    client.release(true)
  }
})

test('the view and the writes of acts read no table of ours from end to end', async () => {
  const tx = await database.admin.connect()
  try {
    const jobs = database.jobs()
    const inTx: Changing = { change: (query, decide) => jobs.change(query, decide, tx) }
    const parked = "select id from effectively_once.operation where state = 'parked' limit 1"
    const [{ id }] = (await tx.query(parked)).rows
    const ended = { ...recordOf(job), id, state: 'rejected', notApplied: true } as const
    const before = await scans(tx)
    await tx.query('begin')
    const answers = [
      await signalJob(inTx, {
        id,
        kind: (await jobs.find(id))?.kind ?? '',
        name: 'paid',
        result: '1',
        resultVersion: 1,
      }),
      await resolveJob(inTx, ended, { ...FINAL, final: false }),
      await undoOnJob(inTx, 'operation.resolve', id, ACT),
      await reportCall(
        inTx,
        { id, name: 'charge', requestHash: 'h', providerKey: id, attempt: 1, ageMs: 0 },
        'doubted',
        ACT,
      ),
      await accountForCall(inTx, id, ACT),
      await cancelJob(inTx, { id, withRuns: true, withholds: true, outcome: ended }),
    ]
    await tx.query('rollback')
    expect(answers).toEqual(['early', 'resolved', 'undone', 'unaccounted', 'accounted', 'cancelling'])
    expect(await scans(tx)).toBe(before)
  } finally {
    tx.release(true)
  }
})

test('plans of batches that were made while the tables were small read few rows when they have grown', async () => {
  const fresh = await openJobs()
  const client = await fresh.admin.connect()
  const runBatches = async () => {
    const owned = Array.from({ length: 20 }, () => newJob())
    await client.query(sql.insert(columnsOf(owned.map((one) => jobValues(one, '1', 60_000, 0)))))
    const held = owned.map(({ id, token }) => ({ id, token, fence: 1n }))
    const batches = [
      sql.renew(columnsOf(held.map((one) => ({ ...one, leaseMs: 60_000 })))),
      sql.settlePrefetched(columnsOf(held.map((one) => ({ ...one, wasDueAtMs: 1 })))),
      ...writesOf(held),
      sql.steps(stepsColumns(held.map(({ id }) => ({ id, isReplay: true, withOutput: true })))),
    ]
    const counts: number[] = []
    for (const batch of batches) counts.push(await rowsRead(client, batch, '%'))
    const ended = 'select from effectively_once.operation where id = any($1) and lease_until is null'
    expect((await client.query(ended, [held.map(({ id }) => id)])).rowCount).toBe(20)
    return counts
  }
  try {
    for (const table of ['operation', 'step', 'job_event'])
      await client.query(`alter table effectively_once.${table} set (autovacuum_enabled = false)`)
    await client.query('begin')
    // A plan for all values is made when five for single ones were no better.
    for (let times = 0; times < 8; times++) await runBatches()
    await client.query(
      `with added as (
         insert into effectively_once.operation (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, expires_at)
         select gen_random_uuid(), gen_random_uuid(), 'succeeded', 'canonical', '\\x00', '[]', 1, now() + interval '1 day' from generate_series(1, 2000)
         returning id
       ), logged as (insert into effectively_once.job_event (operation_id, fence, event) select id, 1, 'failed' from added)
       insert into effectively_once.step (operation_id, name, position, type, state, result_version, fence)
       select id, 's', 0, 'memo', 'done', 1, 1 from added`,
    )
    expect((await runBatches()).filter((count) => count >= 2_000)).toEqual([])
  } finally {
    client.release(true)
    await fresh.close()
  }
})

test('every statement of the modules has its plan looked at here', () => {
  const byName = (one: string, other: string) => one.localeCompare(other)
  const seen = new Set([...STATEMENTS, ...CALLS].map(([name]) => name.split(' ')[0] ?? ''))
  expect([...seen].sort(byName)).toEqual(Object.keys(sql).sort(byName))
})

test.each([
  ['nested loops', ['set enable_hashjoin = off', 'set enable_mergejoin = off']],
  ['hash joins', ['set enable_nestloop = off', 'set enable_mergejoin = off']],
  ['merge joins', ['set enable_nestloop = off', 'set enable_hashjoin = off']],
] as const)('B30: with %s a claim of 7 changes exactly the 7 rows that it returns', async (_name, settings) => {
  const client = await database.admin.connect()
  try {
    await client.query('begin')
    for (const setting of settings) await client.query(setting)
    const before = await changes(client)
    const { rows } = await client.query(claimOf7)
    expect(new Set(rows.flatMap((row) => row.id ?? [])).size).toBe(7)
    expect((await changes(client)) - before).toBe(7)
    const { rows: claimed } = await client.query(
      `select count(*)::int as n from effectively_once.operation where lease_until > clock_timestamp() and state = 'processing'`,
    )
    expect(claimed[0].n).toBe(7)
    await client.query('rollback')
  } finally {
    client.release(true)
  }
})

test('a claim does not walk over due jobs of other kinds', async () => {
  const client = await database.admin.connect()
  try {
    await client.query('begin')
    expect(await rowsRead(client, sql.claimDue({ ...claim, kind: ['no', 'such', 'kind'] }))).toBe(0)
    await client.query('rollback')
  } finally {
    client.release(true)
  }
})

test.each(['while it was empty', 'when it was full'])(
  'a claim is planned once and reads no delayed jobs, if the table was analyzed %s',
  async (when) => {
    const fresh = await openJobs()
    const client = await fresh.admin.connect()
    const add = (count: number, dueIn: string) =>
      client.query(
        `insert into effectively_once.operation (id, token, state, fingerprint_mode, fingerprint, scope, outcome_version, expires_at,
           fence, due_at, claims, failures, kind, kind_version, payload)
         select gen_random_uuid(), gen_random_uuid(), 'processing', 'canonical', '\\x00', '[]', 0, 'infinity', 0, now() + $2::interval,
           0, 0, 'k1', 1, '1' from generate_series(1, $1)`,
        [count, dueIn],
      )
    try {
      const statement = sql.claimDue({ ...claim, prefetch: 3 })
      await client.query('alter table effectively_once.operation set (autovacuum_enabled = false); analyze')
      for (let times = 0; times < 8; times++)
        await add(times < 7 ? 0 : 10, '-1 hour').then(() => client.query(statement))
      await add(20_000, '1 day')
      if (when === 'when it was full') await client.query('analyze')
      for (const due of [0, 1, 5_000]) {
        await add(due, '-1 hour')
        await client.query('begin')
        expect(await rowsRead(client, statement), `${due} due`).toBeLessThan(200)
        await client.query('commit')
      }
      // With this setting the server sends a notice for each plan that it makes.
      let plans = 0
      client.on('notice', ({ message }) => {
        if (message === 'plan:') plans += 1
      })
      await client.query('set debug_print_plan = on; set client_min_messages = log')
      const plansFor = async (sent: PgStatement) => {
        plans = 0
        await client.query(sent)
        return plans
      }
      expect(await plansFor(sql.transactionId())).toBe(1)
      // Much DDL in other databases makes the server discard its plans, so one claim without a new plan is enough.
      const counts: number[] = []
      while (counts.length < 20 && !counts.includes(0)) counts.push(await plansFor(statement))
      expect(counts).toContain(0)
    } finally {
      client.release(true)
      await fresh.close()
    }
  },
)

/** Rows and index entries of these tables that the statement reads, inside a transaction. */
async function rowsRead(client: pg.PoolClient, statement: PgStatement, tables = 'operation%'): Promise<number> {
  const read = async () => {
    const { rows } = await client.query(
      `select sum(pg_stat_get_xact_tuples_returned(oid))::int as n from pg_class
       where relnamespace = 'effectively_once'::regnamespace and relname like $1`,
      [tables],
    )
    return Number(rows[0].n)
  }
  const before = await read()
  await client.query(statement)
  return (await read()) - before
}

async function planOf(statement: PgStatement, settings: readonly string[]): Promise<string> {
  const client = await database.admin.connect()
  try {
    for (const setting of settings) await client.query(setting)
    const { rows } = await client.query({ text: `explain ${statement.text}`, values: statement.values ?? [] })
    return rows.map((row) => row['QUERY PLAN']).join('\n')
  } finally {
    client.release(true)
  }
}

/** Sequential scans of our tables so far, as this session has reported them. */
async function scans(client: pg.PoolClient): Promise<string> {
  await client.query('select pg_stat_force_next_flush()')
  const { rows } = await client.query(
    `select sum(seq_scan) as n from pg_stat_user_tables where schemaname = 'effectively_once' and relname in ('operation', 'step', 'job_event')`,
  )
  return String(rows[0]?.n)
}

/** Rows of the table that this transaction has changed. */
async function changes(client: pg.PoolClient): Promise<number> {
  const { rows } = await client.query(
    `select n_tup_upd::int as n from pg_stat_xact_user_tables where schemaname = 'effectively_once' and relname = 'operation'`,
  )
  return rows[0].n
}
