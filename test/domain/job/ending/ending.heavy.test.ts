import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { OPERATIONS } from '../../../../src/adapters/stores/mongodb/operation/documents.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { found } from '../../../../src/index.ts'
import { run } from '../../../../tools/cli/run.ts'
import { pglitePool } from '../../../support/harnesses/pglite.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { keyOf } from '../../effect/failure-setup.ts'
import { lateRepeat } from '../../effect/two-results.cases.ts'
import { ACT, down, Shop } from '../cancel/cancel.cases.ts'
import { changedCases } from './changed.cases.ts'
import { call, cancelAfter, idOf, inOrder, leftCases, listed, MONEY } from './left.cases.ts'
import { moneyCases } from './money.cases.ts'

const LONG_AGO = new Date('2020-01-01')
let setup: JobSetup
let pool: pg.Pool

beforeAll(async () => {
  setup = await openJobs()
  pool = new pg.Pool({ connectionString: setup.url, max: 10 })
})
afterAll(async () => {
  await pool.end()
  await setup.close()
})

function allCases(store: () => unknown, expire: (id: string) => Promise<unknown>, isEncrypted = false): void {
  const open = () => new Shop(store() as Store<unknown>, isEncrypted)
  leftCases(open)
  moneyCases(open)
  changedCases(open)

  test('the purge spares an expired operation while its call is listed', async () => {
    const shop = open()
    const [{ admin }, id] = [shop.once, idOf(shop)]
    await cancelAfter(shop, call('charge'))
    await expire(id)
    await admin.purge()
    expect((await admin.show({ id }, { data: true }))?.payload).toContain(shop.name.key)
    expect(await (store() as Store<unknown>).operations.overdueMs(0)).toBe(0)
    await admin.accountFor({ id }, ACT)
    await admin.purge()
    expect(await shop.steps()).toEqual([])
  })
}

const EXPIRE = "update effectively_once.operation set expires_at = '2020-01-01' where id = $1"
const expireOnServer = (id: string) => pool.query(EXPIRE, [id])

describe('postgres', () => allCases(() => postgres(pool), expireOnServer))
describe('a guarded pool, encrypted', () => allCases(() => postgres(guardedPool(pool)), expireOnServer, true))
describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  beforeAll(async () => void (await migrate(inProcess)), 120_000)
  afterAll(() => inProcess.end())
  allCases(
    () => postgres(inProcess),
    (id) => inProcess.query(EXPIRE, [id]),
  )
})
describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const store = () => mongodb(database.db, { answerTimeoutMs: 60_000 })
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await new Shop(store() as unknown as Store<unknown>).once.migrate()
  })
  afterAll(() => database.close())
  const $set = { expiresAt: LONG_AGO, purgeAt: LONG_AGO }
  allCases(store, (_id) => database.db.collection<{ _id: string }>(OPERATIONS.name).updateOne({ _id }, { $set }))
})

async function cli(...words: string[]): Promise<string> {
  const lines: string[] = []
  const print = (line: string) => lines.push(line)
  const { signal } = new AbortController()
  const io = { out: print, err: print, env: { DATABASE_URL: setup.url }, cwd: import.meta.dirname, signal }
  return `${await run(words, '0.0.0', io)} ${lines.join('\n')}`
}

test('the list has the order and the amount of an open payment that was booked', async () => {
  await pool.query('delete from effectively_once.unaccounted')
  const shop = new Shop(postgres(pool) as Store<unknown>)
  const opens = call('charge', { ...MONEY, call: () => ({ id: 'pi_1', status: 'requires_action' }) })
  await shop.define(inOrder(opens, (op) => op.transaction('book', () => {}))).run(shop.job)
  expect(await cli('list')).toContain(`${shop.name.key}, 42.00 EUR`)
})

test('the command names the order of a listed call, and closes the calls of an effect or of an operation', async () => {
  await pool.query('delete from effectively_once.unaccounted')
  const shop = new Shop(postgres(pool) as Store<unknown>)
  const account = (...words: string[]) => cli('account', ...words, '--actor', ACT.actor, '--reason', ACT.reason)
  await cancelAfter(shop, call('charge', MONEY), call('mail'))
  expect(await cli('list')).toContain(`${shop.name.key}, 42.00 EUR`)
  expect(await cli('show', idOf(shop))).toContain(`account ${idOf(shop)}`)
  expect([await account('--all'), await account(idOf(shop), '--dry-run')]).toEqual(
    Array(2).fill(expect.stringMatching(/^2 /)),
  )
  expect(await account('--all', '--effect', 'mail')).toMatch(/^0 Accounted for: 1 of 1/)
  expect(await listed(shop)).toEqual(['charge cancelled'])
  expect([await account(idOf(shop)), await listed(shop)]).toEqual([expect.stringMatching(/^0 accounted/), []])
})

test('account --all exits with 1 if it leaves a call with several extra charges', async () => {
  await pool.query('delete from effectively_once.unaccounted')
  const shop = new Shop(postgres(pool) as Store<unknown>)
  const { respond } = await lateRepeat(shop, 'at-most-once', 'own')
  for (const id of ['first', 'second']) await shop.once.admin.resolve(await keyOf(shop), found(id), ACT)
  await respond()
  const printed = await cli('account', '--all', '--effect', 'charge', '--actor', ACT.actor, '--reason', ACT.reason)
  expect(printed).toMatch(/^1 Accounted for: 0 of 1/)
  expect(await listed(shop)).toHaveLength(1)
})

test('list advises to accept a changed request, and the command does that for all of a kind', async () => {
  const shop = new Shop(postgres(pool) as Store<unknown>)
  let handler = inOrder(call('charge'), down)
  const kind = shop.define((op) => handler(op), { failuresMax: 1 })
  await expect(kind.run(shop.job)).rejects.toThrow()
  handler = call('charge', { request: 'new' })
  await shop.once.admin.redrive(shop.name, ACT)
  await expect(kind.run(shop.job)).rejects.toMatchObject({ code: 'STEP_CHANGED' })
  expect(await cli('list', '--state', 'parked')).toContain('redrive ID --accept-changed')
  const flags = ['--kind', kind.name, '--error', 'STEP_CHANGED', '--actor', ACT.actor, '--reason', 'same price']
  expect(await cli('redrive', '--accept-changed', ...flags)).toMatch(/^0 .*even if its amounts differ/s)
  expect(await kind.run(shop.job)).toMatchObject({ value: 'charge' })
})
