import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../src/adapters/stores/postgres/schema/migrate.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { createOnce, type LiveOnce, notApplied, stillUnknown } from '../../../src/index.ts'
import { run } from '../../../tools/cli/run.ts'
import { migratedDatabase } from '../../support/database.ts'
import { pglitePool } from '../../support/harnesses/pglite.ts'
import { advance as advanceMongo, openDatabase, sharedMongo, type TestDatabase } from '../../support/mongodb.ts'
import { type Commit, codeOf } from '../../support/released-code.ts'
import { keyOf } from '../../support/scenes/card.ts'
import { advance } from '../../support/tables.ts'
import { databaseForOlderReleases } from '../../support/upgraded-database.ts'
import { actCases, DAY_MS, daysLeft, rowCases } from './acts.cases.ts'
import { ACT, evidenceCases, Order, type Place, unknownOrder } from './evidence.cases.ts'
import { lettersInDoubt, resolveAllCases } from './resolve-all.cases.ts'

let database: { readonly url: string; drop(): Promise<void> }
let pool: pg.Pool

beforeAll(async () => {
  database = await migratedDatabase()
  pool = new pg.Pool({ connectionString: database.url, max: 10 })
})
afterAll(async () => {
  await pool.end()
  await database.drop()
})

const on = (used: pg.Pool): Place => ({ store: postgres(used) as Store<unknown>, advance: (ms) => advance(used, ms) })

function allCases(open: () => Place): void {
  for (const cases of [evidenceCases, actCases, rowCases, resolveAllCases]) cases(open)
}

describe('a guarded pool, encrypted', () => {
  const options = {
    encryption: { current: 'a', keys: { a: keyOf(1) }, refusePlain: true },
    secrets: { current: 's', keys: { s: keyOf(2) } },
  }
  allCases(() => ({ ...on(pool), store: postgres(guardedPool(pool)) as Store<unknown>, options }))
})

describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  beforeAll(async () => void (await migrate(inProcess)), 120_000)
  afterAll(() => inProcess.end())
  allCases(() => on(inProcess))
})

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let mongo: TestDatabase
  const store = () => mongodb(mongo.db, { answerTimeoutMs: 60_000 })
  beforeAll(async () => {
    mongo = await openDatabase(sharedMongo)
    await store().migrate()
  })
  afterAll(() => mongo.close())
  allCases(() => ({ store: store() as unknown as Store<unknown>, advance: (ms) => advanceMongo(mongo.db, ms) }))
})

test('an act that waits for the row is refused if the holder changes a step', async () => {
  const order = await unknownOrder(on(pool))
  const ifVersion = (await order.shown()).version
  const holder = await pool.connect()
  onTestFinished(() => holder.release(true))
  await holder.query('begin')
  await holder.query('select from effectively_once.operation where id = $1 for share', [order.id])
  await holder.query('update effectively_once.step set attempts = 2 where operation_id = $1', [order.id])
  const answer = order.once.admin.cancel({ id: order.id }, { ...ACT, ifVersion })
  const waiting = "select from pg_stat_activity where wait_event_type = 'Lock' and datname = current_database()"
  await expect.poll(async () => (await pool.query(waiting)).rowCount, { timeout: 30_000, interval: 5 }).toBe(1)
  await holder.query('commit')
  expect(await answer).toBe('changed')
})

/** A process of an older release on a database of its own, and today's store there. */
async function withOlder(commit: Commit): Promise<{ older: LiveOnce<unknown>; place: Place }> {
  const [release, own] = [await codeOf(commit), await databaseForOlderReleases()]
  const used = new pg.Pool({ connectionString: own.url })
  onTestFinished(() => used.end().then(() => own.drop()))
  return { older: release.createOnce<unknown>({ store: release.postgres(used), quiet: true }), place: on(used) }
}

test('a call that 0.2.0 has stored gets the default settleAfterMs', async () => {
  const { older, place } = await withOlder('45c9c98')
  const begunThere = new Order(place)
  await begunThere.pay(older)
  expect([await begunThere.resolve(notApplied()), begunThere.notice]).toEqual([
    'againstEvidence',
    expect.stringContaining('120 s assumed'),
  ])
}, 120_000)

async function cli(...words: string[]): Promise<{ code: number; text: string }> {
  const lines: string[] = []
  const print = (text: string) => lines.push(text)
  const io = {
    out: print,
    err: print,
    env: { DATABASE_URL: database.url },
    cwd: import.meta.dirname,
    signal: new AbortController().signal,
  }
  return { code: await run(words, '0.0.0', io), text: lines.join('\n') }
}

const PERSON = ['--actor', 'ann', '--reason', 'ticket 7']
const resolve = ({ id }: Order, ...words: string[]) => cli('resolve', id, '--effect', 'charge', ...words, ...PERSON)
const ends = (code: number, text: string) => ({ code, text: expect.stringContaining(text) as string })

test('the command stops an invented result, the charge of another order and a hasty "not applied"', async () => {
  const [denied, other, order] = [
    await unknownOrder(on(pool), notApplied),
    await unknownOrder(on(pool)),
    await unknownOrder(on(pool)),
  ]
  expect(await resolve(denied, '--found', '{"id":"ch_1"}')).toEqual(ends(1, 'answered "not applied"'))
  expect(await resolve(other, '--found', '{"id":4711}')).toEqual(ends(0, 'Undo'))
  expect(await resolve(order, '--found', '{"id":"4711"}')).toEqual(ends(1, other.id))
  expect(await resolve(order, '--not-applied')).toEqual(ends(1, 'Wait until'))
  expect(await resolve(order, '--not-applied', '--dry-run', '--json')).toEqual(ends(1, '"code":"too-early"'))
  expect(await resolve(order, '--found', 'null', '--dry-run')).toEqual(ends(0, 'Nothing was changed'))
  expect(await cli('resolve', order.id, '--found', 'null', '--dry-run', ...PERSON)).toEqual(ends(1, 'openCall'))
  expect(await resolve(order, '--found', 'null', '--dry-run', '--if-version', '0'.repeat(12))).toEqual(
    ends(1, 'changed'),
  )
  const { version = '' } = await order.shown()
  expect([await cli('show', order.id), await cli('show', order.id)]).toEqual([
    ends(0, version),
    ends(0, 'settleAfterMs: 10 min'),
  ])
  expect(await resolve(order, '--not-applied', '--against-evidence', '--if-version', version)).toEqual(
    ends(0, 'Overridden'),
  )
  expect(await cli('show', order.id)).toEqual(ends(0, 'against evidence (too-early): ticket 7'))
  for (const [act = '', ...words] of [
    ['redrive'],
    ['cancel'],
    ['account'],
    ['finish', '--job', 'pay', '--payload', '1'],
    ['resolve', '--not-applied'],
  ]) {
    expect(await cli(act, order.id, ...words, '--if-version', version, ...PERSON)).toEqual(ends(1, 'changed: '))
  }
  const undo = ['undo', 'resolve', order.id, '--effect', 'charge']
  expect(await cli(...undo, '--if-version', version, ...PERSON)).toEqual(ends(1, 'changed: '))
})

test('the command settles the calls of a kind only with the count of its dry run', async () => {
  const { admin, calls } = await lettersInDoubt(on(pool), ['ann', 'bob', 'amount'])
  const settle = (...words: string[]) =>
    cli('resolve', '--kind', calls.kind, '--effect', 'send', '--found', '{"id":null}', ...words, ...PERSON)
  expect((await settle()).text).toMatch(/ann.*bob.*Nothing was changed.*Left out: 1.*an amount.*--confirm 2/s)
  expect(await settle('--confirm', '2', '--dry-run')).toEqual(ends(0, 'Nothing was changed'))
  expect(await settle('--confirm', '3')).toEqual(ends(1, 'Nothing was changed'))
  expect(await settle('--confirm', '2', '--against-evidence')).toEqual(ends(2, 'takes only'))
  expect(await settle('--confirm', '2')).toEqual(ends(0, 'Resolved: 2 of 2'))
  const subject = `${identify(calls.kind, 'bob').id}/send`
  expect(await admin.audit({ act: 'effect.resolve', limit: 1_000 })).toContainEqual(
    expect.objectContaining({ subject, actor: 'ann', reason: 'ticket 7' }),
  )
})

test('list shows a proof that reconcile contradicts', async () => {
  const order = await unknownOrder(on(pool), stillUnknown)
  expect(await resolve(order, '--found', '{"id":"ch_2"}')).toEqual(ends(0, 'checked with reconcile'))
  order.says = notApplied
  await order.pay()
  expect((await cli('list', '--limit', '100')).text).toMatch(
    new RegExp(`${order.id}.*reconcile contradicts the proof of a person`),
  )
})

test('a job of 0.3.0 gets the retention of its defined kind, or else the longest, with a notice', async () => {
  const { older, place } = await withOlder('21815d9')
  const options = { retentionMs: 400 * DAY_MS, handler: () => null }
  const kind = older.define('invoice', options)
  const once = createOnce({ store: place.store })
  const cancelled = async (key: string) => {
    await kind.start({ scope: 'shop', key, payload: null })
    const { id } = identify('shop', key)
    let notice = ''
    await once.admin.cancel({ id }, { ...ACT, onNotice: ({ message }) => (notice = message) })
    return [await daysLeft(place, id), notice.includes('ten years')]
  }
  expect(await cancelled('invoice-1')).toEqual([3_650, true])
  once.define('invoice', options)
  expect(await cancelled('invoice-2')).toEqual([400, false])
})
