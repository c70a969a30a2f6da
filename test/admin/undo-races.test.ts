/** Undo against every way in which a caller can get an outcome from PostgreSQL. */

import pg from 'pg'
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest'
import { postgres } from '../../src/adapters/stores/postgres/index.ts'
import type { UndoableJobAct } from '../../src/contracts/store/job/job-view.ts'
import { undoOnJob } from '../../src/domain/act/undo.ts'
import { createOnce, found, type LiveOnce } from '../../src/index.ts'
import { migratedDatabase } from '../support/database.ts'
import { eventually } from '../support/eventually.ts'
import { ANN, unknownOrder } from './orders.ts'

let database: Awaited<ReturnType<typeof migratedDatabase>>
let pool: pg.Pool
let once: LiveOnce<pg.PoolClient>

beforeAll(async () => {
  database = await migratedDatabase()
  pool = new pg.Pool({ connectionString: database.url })
  once = createOnce({ store: postgres(pool), quiet: true })
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

async function resolved(key: string) {
  const order = await unknownOrder(once, key)
  await once.admin.resolve(order.whole, found('wrong'), ANN)
  return order
}

async function begin(): Promise<pg.PoolClient> {
  const client = await pool.connect()
  onTestFinished(() => client.release(true))
  await client.query('begin')
  return client
}

/** An undo that has written, and has not committed yet. */
async function undoIn(tx: pg.PoolClient, act: UndoableJobAct, subject: string): Promise<void> {
  const { jobs } = postgres(pool)
  expect(await undoOnJob({ change: (query, decide) => jobs.change(query, decide, tx) }, act, subject, ANN)).toBe(
    'undone',
  )
}

const WAITERS = `select from pg_stat_activity where datname = current_database() and wait_event_type = 'Lock'`

/** Commits after `racer` has run into the transaction's lock, or has ended without it. */
async function commitAgainst<T>(client: pg.PoolClient, racer: Promise<T>): Promise<T> {
  let hasEnded = false
  void Promise.allSettled([racer]).then(() => {
    hasEnded = true
  })
  await eventually('the racer waits', async () => hasEnded || (await pool.query(WAITERS)).rowCount !== 0)
  await client.query('commit')
  return await racer
}

test('I1: a caller that reads during an undo does not get the outcome', async () => {
  const { id } = await resolved('undo-first')
  const undo = await begin()
  await undoIn(undo, 'operation.resolve', id)
  expect(await commitAgainst(undo, postgres(pool).operations.lookup(id))).toMatchObject({ state: 'unknown' })
})

test('I1: an undo during a read leaves the outcome', async () => {
  const { id, retry } = await resolved('read-first')
  const reader = await begin()
  await reader.query(`update effectively_once.operation set state = 'succeeded' where id = $1`, [id])
  expect(await commitAgainst(reader, once.admin.undo({ resolve: { id } }, ANN))).toMatch(/outcomeRead|busy/)
  expect(await retry()).toMatchObject({ value: 'wrong' })
})

test.each(['whole', 'call'] as const)('I1: of an undo and a retry at once, at most one succeeds (%s)', async (part) => {
  for (let round = 0; round < 12; round++) {
    const order = await unknownOrder(once, `${part}-${round}`)
    await once.admin.resolve(order[part], found('wrong'), ANN)
    const got = order.retry().then(
      ({ value }) => value,
      () => undefined,
    )
    // Each round trip lets the retry get one statement further.
    for (let roundTrips = 0; roundTrips < round; roundTrips++) await pool.query('select')
    const answer = await once.admin.undo({ resolve: order[part] }, ANN)
    expect([answer, await got]).not.toEqual(['undone', 'wrong'])
    await once.admin.resolve(order[part], found('right'), ANN)
    expect(await order.retry()).toMatchObject({ value: answer === 'undone' ? 'right' : 'wrong' })
  }
})

test('I1: a transaction of the caller gets the outcome only after it is final, so its rollback changes nothing', async () => {
  const { id } = await resolved('in-transaction')
  const [{ operations }, tx] = [postgres(pool), await begin()]
  // The wait for the other connection is limited, and a busy machine must not reach that limit.
  vi.useFakeTimers({ toFake: ['setTimeout'] })
  const record = await operations.lookupIn(tx, id).finally(() => vi.useRealTimers())
  expect(record).toMatchObject({ state: 'succeeded' })
  await tx.query('rollback')
  expect(await once.admin.undo({ resolve: { id } }, ANN)).toBe('outcomeRead')
})

test.each(['whole', 'call'] as const)('I11: a webhook that arrives during an undo is stored (%s)', async (part) => {
  const { id, providerKey, retry, ...order } = await unknownOrder(once, `webhook-${part}`)
  await once.admin.resolve(order[part], found('wrong'), ANN)
  const undo = await begin()
  await (part === 'whole' ? undoIn(undo, 'operation.resolve', id) : undoIn(undo, 'effect.resolve', `${id}/charge`))
  const webhook = () => once.admin.resolve({ providerKey }, found('ch_1'), { actor: 'provider', reason: 'evt_1' })
  if ((await commitAgainst(undo, webhook())) === 'busy') await webhook()
  expect(await retry()).toMatchObject({ value: 'ch_1' })
})
