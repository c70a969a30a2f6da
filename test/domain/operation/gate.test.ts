/** The gate's own statements, and attempts whose transaction was rolled back without an error. */
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { wireOf } from '../../../src/adapters/stores/postgres/connection/wire/strategies.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { newAttempt } from '../../../src/domain/operation/operation.ts'
import { createOnce, type LiveOnce, rejected } from '../../../src/index.ts'
import {
  insertOrder,
  type OrdersDatabase,
  openOrdersDatabase,
  POOLS,
  spoil,
  until,
} from '../../support/scenes/orders-database.ts'

let db: OrdersDatabase
let once: LiveOnce<pg.PoolClient>

beforeAll(async () => {
  db = await openOrdersDatabase()
  once = db.once()
})

afterAll(() => db.close())

/** Any lock of ours that keeps a statement waiting. */
const LOCK = 4711

/**
 * A statement that waits first and asks then. Its snapshot is from before the wait; meanwhile the operation is recorded.
 */
async function askedAcrossACommit(call: string, key: string): Promise<unknown> {
  const operation = { scope: 'gate', key, payload: 1 }
  const { id } = newAttempt(operation)
  const [holder, asker] = [await db.admin.connect(), await db.admin.connect()]
  try {
    await holder.query('select pg_advisory_lock($1)', [LOCK])
    await asker.query('begin isolation level read committed, deferrable')
    const asked = asker.query(`select pg_advisory_xact_lock(${LOCK}), effectively_once.${call} as answer`, [id]).then(
      ({ rows }) => rows[0].answer,
      (error: { code?: string }) => error.code,
    )
    await until(async () => {
      const { rows } = await holder.query(`select from pg_locks where locktype = 'advisory' and not granted`)
      return rows.length === 1
    })
    await once.transaction(operation, ({ tx }) => insertOrder(tx, key).then(() => 'done'))
    await holder.query('select pg_advisory_unlock($1)', [LOCK])
    return await asked
  } finally {
    await asker.query('rollback')
    holder.release()
    asker.release()
  }
}

test('I4: the gate sees a record committed after the statement that asks it began', async () => {
  expect(await askedAcrossACommit(`gate($1::uuid, 1, 2, '30000')`, 'gate')).toBe('EO002')
})

test('I4: the claim sees a record committed after the statement that asks it began', async () => {
  expect(await askedAcrossACommit('claim($1::uuid, 1, 2)', 'claim')).toBe('recorded')
})

test('B105, I1: the gate ends the session when BEGIN failed in front of a statement that is on its way alone', async () => {
  const pool = new pg.Pool({ connectionString: db.url, pipeline: true, max: 1 })
  pool.on('error', () => {})
  const begins = spoil(pool, 'begin deferrable', 1)
  const ref = 'alone after begin'
  // Without values it cannot share the packet of BEGIN and the gate.
  const work = createOnce({ store: postgres(pool) }).transaction({ scope: 'gate', key: ref, payload: 1 }, ({ tx }) =>
    tx.query(`insert into orders (ref) values ('${ref}')`).then(() => 'done'),
  )
  const told = await work.then(
    () => 1,
    () => 0,
  )
  expect(begins.left).toBe(0)
  expect(await db.count(ref)).toBe(told)
  await pool.end()
})

test('I12: a verdict that is not awaited does not crash the process', async () => {
  const pool = new pg.Pool({ connectionString: db.url, pipeline: true, max: 1 })
  spoil(pool, 'begin deferrable', 1)
  let unhandled = 0
  const count = () => {
    unhandled += 1
  }
  process.on('unhandledRejection', count)
  try {
    const attempt = newAttempt({ scope: 'gate', key: 'dropped verdict', payload: 1 })
    const options = { gated: true, isolation: undefined, idleTimeoutMs: 30_000 }
    const opened = await postgres(pool).operations.openGuarded(attempt, options)
    await expect(insertOrder(opened.tx, 'dropped verdict')).rejects.toThrow()
    expect(opened.isAsked).toBe(true)
    await opened.rollback()
    await new Promise((resolve) => setImmediate(resolve))
    expect(unhandled).toBe(0)
  } finally {
    process.off('unhandledRejection', count)
    await pool.end()
  }
})

describe.each(POOLS)('%s pool', (name, config) => {
  test('I1: a COMMIT that is answered with ROLLBACK is not a commit', async () => {
    const pool = new pg.Pool({ connectionString: db.url, ...config })
    try {
      const { operations } = postgres(pool)
      const opened = await operations.openGuarded(newAttempt({ scope: 'gate', key: `tag ${name}`, payload: 1 }), {
        gated: true,
        isolation: undefined,
        idleTimeoutMs: 30_000,
      })
      // With an older pg, a wire learns the status only from answers that arrive after it was made.
      const wire = wireOf(opened.tx as never)
      await insertOrder(opened.tx, `tag ${name}`)
      await opened.tx.query('select 1 / 0').catch(() => {})
      // Once the driver knows the status, COMMIT is sent alone and only its tag shows the failure.
      await until(() => wire.status === 'E')
      await expect(opened.commit(undefined, [])).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
      expect(await db.count(`tag ${name}`)).toBe(0)
    } finally {
      await pool.end()
    }
  })

  test('B105: a transaction that was cut off sends no COMMIT on a client that is no longer its own', async () => {
    const pool = new pg.Pool({ connectionString: db.url, max: 1, ...config })
    const { operations } = postgres(pool)
    const ref = `cut ${name}`
    const attempt = newAttempt({ scope: 'gate', key: ref, payload: 1 })
    const opened = await operations.openGuarded(attempt, { gated: true, isolation: undefined, idleTimeoutMs: 30_000 })
    await insertOrder(opened.tx, ref)
    opened.abort(new Error('cut off'))
    await expect(opened.commit(undefined, [])).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE', retryable: true })
    expect(await db.count(ref)).toBe(0)
    await pool.end()
  })

  test('R13: a refusal by a work that swallowed a serialization failure is not final', async () => {
    const ref = `swallowed ${name}`
    await insertOrder(db.admin as unknown as pg.PoolClient, `row of ${ref}`)
    let tries = 0
    const outcome = await db.once(config).transaction(
      { scope: 'gate', key: ref, payload: 1 },
      async ({ tx }) => {
        tries += 1
        await tx.query('select from orders where ref = $1', [`row of ${ref}`])
        if (tries === 1) await db.admin.query('update orders set ref = ref where ref = $1', [`row of ${ref}`])
        await tx.query('update orders set ref = ref where ref = $1', [`row of ${ref}`]).catch(() => {})
        return tries === 1 ? rejected({ code: 'SOLD_OUT' }) : tries
      },
      { isolation: 'repeatable read' },
    )
    expect(outcome).toMatchObject({ state: 'succeeded', value: 2, replayed: false })
  })
})

test('B105, I1: an optimistic transaction whose BEGIN failed commits nothing by itself either', async () => {
  const pool = new pg.Pool({ connectionString: db.url, pipeline: true, max: 1 })
  spoil(pool, 'begin deferrable', 1)
  const run = createOnce({ store: postgres(pool) }).transaction(
    { scope: 'gate', key: 'optimistic', payload: 1 },
    ({ tx }) => tx.query(`insert into orders (ref) values ('optimistic')`).then(() => 1),
    { optimistic: true, attemptsMax: 1 },
  )
  await expect(run).rejects.toThrow()
  expect(await db.count('optimistic')).toBe(0)
  await pool.end()
})

test.each([true, false])('a change of the session counts from the next transaction on (gated: %s)', async (gated) => {
  const pool = new pg.Pool({ connectionString: db.url, max: 1 })
  const { operations } = postgres(pool)
  const { rows } = await pool.query(`select current_setting('transaction_timeout', true) is not null as known`)
  const limit = rows[0].known === true ? 'transaction_timeout' : 'statement_timeout'
  const limitAfter = async (change: string): Promise<unknown> => {
    await pool.query(change)
    const attempt = newAttempt({ scope: 'gate', key: 'session', payload: 1 })
    const opened = await operations.openGuarded(attempt, { gated, isolation: undefined, idleTimeoutMs: 30_000 })
    try {
      await opened.ask()
      return (await opened.tx.query(`show ${limit}`)).rows[0][limit]
    } finally {
      await opened.rollback()
    }
  }
  expect(await limitAfter('reset all')).toBe('30s')
  expect(await limitAfter(`set ${limit} = '20s'`)).toBe('20s')
  const readOnly = limitAfter('reset all; set default_transaction_read_only = on')
  await expect(readOnly).rejects.toMatchObject({ code: 'REPLICA_REFUSED' })
  await pool.end()
})

test('I1: a record that is not of the usual kind is also written only in its own transaction', async () => {
  const attempt = newAttempt({ scope: 'unusual', key: 'k', payload: 1 })
  const fingerprint = { ...attempt.fingerprint, keyId: null }
  const record = {
    ...attempt,
    fingerprint,
    state: 'rejected',
    outcome: '1',
    outcomeVersion: 1,
    retentionMs: 60_000,
  } as const
  const client = await db.admin.connect()
  await postgres(db.admin)
    .operations.succeedIn(client, record, '1')
    .finally(() => client.release())
  expect(await db.records('unusual')).toBe(0)
})
