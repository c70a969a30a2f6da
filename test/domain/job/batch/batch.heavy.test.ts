import { spawn } from 'node:child_process'
import { once as event } from 'node:events'
import pg from 'pg'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { migrate } from '../../../../src/adapters/stores/postgres/schema/migrate.ts'
import { postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { cellsWith } from '../../../support/dump.ts'
import { pglitePool } from '../../../support/harnesses/pglite.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { DRIVERS } from '../../../support/postgres-js.ts'
import { programOf } from '../../../support/processes/program.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { endLease } from '../../../support/tables.ts'
import { workAll } from '../../payment/refund-shop.ts'
import { Gate, Shop } from '../cancel/cancel.cases.ts'
import { event as operation } from '../wait/wait.cases.ts'
import { batchCases, batchShop, upTo } from './batch.cases.ts'

const PROGRAM = await programOf('poisoned-worker.ts')

let setup: JobSetup
let pool: pg.Pool

beforeAll(async () => {
  setup = await openJobs()
  pool = new pg.Pool({ connectionString: setup.url, max: 10, pipeline: true })
})
afterAll(async () => {
  await pool.end()
  await setup.close()
})

const shopOn = (store: unknown, isEncrypted = false) => new Shop(store as Store<unknown>, isEncrypted)
const open = () => shopOn(postgres(pool))
const book = (tx: unknown, ref: string) => (tx as pg.Pool).query('insert into bookings (ref) values ($1)', [ref])

describe('postgres', () => batchCases(open, true))
describe('a guarded pool, encrypted', () => batchCases(() => shopOn(postgres(guardedPool(pool)), true), true))
describe('postgres.js', () => {
  let sql: ReturnType<(typeof DRIVERS)['3']>
  beforeAll(() => void (sql = DRIVERS['3'](setup.url)))
  afterAll(() => sql.end({ timeout: 0 }))
  batchCases(() => shopOn(postgresJs(sql)), true)
})
describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  beforeAll(async () => void (await migrate(inProcess)), 120_000)
  afterAll(() => inProcess.end())
  batchCases(() => shopOn(postgres(inProcess)), true, true)
})
describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const onMongo = () => shopOn(mongodb(database.db, { answerTimeoutMs: 60_000 }))
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await onMongo().once.migrate()
  })
  afterAll(() => database.close())
  batchCases(onMongo, false)
})

test('writes through a guarded pool roll back with their batch, and its events and results are encrypted', async () => {
  const guarded = guardedPool(pool)
  const shop = shopOn(postgres(guarded), true)
  const ref = shop.name.key
  const kind = shop.once.define(`guarded-${ref}`, {
    key: (n: number) => n,
    failuresMax: 1,
    async handleBatch({ jobs, outbox }) {
      for (const { payload } of jobs)
        await book(guarded, ref).then(() => outbox.add({ topic: 'sold', payload: `card-${payload}` }))
      if (jobs.some(({ payload }) => payload === 3)) throw new Error('a bug')
      return jobs.map(({ payload }) => `card-${payload}`)
    },
  })
  await kind.startMany(upTo(10).map((n) => kind.job(n)))
  await workAll(shop)
  expect([(await setup.booked(ref)).length, await cellsWith(pool, 'card-')]).toEqual([9, []])
})

test('I5: a batch in which one job has lost its lease commits nothing of that job', async () => {
  const [shop, gate] = [open(), new Gate()]
  const { kind, start, written, show } = batchShop(shop, () => gate.pass())
  await start(4)
  const working = workAll(shop)
  await gate.reached
  await endLease(pool, (await show(2))?.id ?? '', 1)
  // The worker may take the job over first.
  await kind.run(kind.job(2), { whenInProgress: 'wait' })
  gate.open()
  await working
  expect(written()).toEqual(upTo(4))
})

test('a transaction that cancels two jobs of a committing batch is not rolled back by a deadlock', async () => {
  const [shop, gate] = [open(), new Gate()]
  const { kind, start, written, sizes } = batchShop(shop, () => gate.pass())
  await start(4)
  const working = workAll(shop)
  await gate.reached
  const cancelBoth = async () => {
    const last = await kind.cancel(3)
    gate.open()
    // The batch has given up its commit, and its first half waits at the same job.
    await expect.poll(() => sizes.length, { timeout: 30_000 }).toBeGreaterThan(1)
    return [last, await kind.cancel(2)]
  }
  const { value } = await shop.once.transaction(operation(), cancelBoth, { attemptsMax: 1 })
  await working
  expect([value?.[0], written()]).toEqual(['cancelled', value?.[1] === 'cancelled' ? [0, 1] : [0, 1, 2]])
})

test('a batch outlasts its leases, and a worker that stops inside one gives its jobs back uncounted', async () => {
  const [shop, gate] = [open(), new Gate()]
  const { kind, start, written } = batchShop(shop, () => gate.pass(), { leaseMs: 3_000 })
  await start(4)
  const worker = shop.once.worker({ kinds: [kind], stopTimeoutMs: 0 })
  await worker.start()
  await gate.reached
  const renewed = `select count(*)::int as n from effectively_once.operation where kind = $1 and lease_until > $2::timestamptz + interval '3 s'`
  const since = (await pool.query('select now()')).rows[0].now
  await expect.poll(async () => (await pool.query(renewed, [kind.name, since])).rows[0].n, { timeout: 30_000 }).toBe(4)
  await worker.stop()
  gate.open()
  const counts = 'select claims, failures from effectively_once.operation where kind = $1'
  await expect
    .poll(async () => (await pool.query(counts, [kind.name])).rows, { timeout: 30_000 })
    .toEqual(Array(4).fill({ claims: 0, failures: 0 }))
  await workAll(shop)
  expect(written()).toEqual(upTo(4))
})

test('I15: a job that kills its process inside a batch is the only one that is parked', async () => {
  const own = await openJobs()
  onTestFinished(() => own.close())
  const once = own.once()
  const keys = upTo(30).map((n) => (n === 17 ? 'poison' : `sound ${n}`))
  await once.define('batch', { handler() {} }).startMany?.(keys.map((key) => ({ scope: 'acme', key, payload: 0 })))
  let deaths = 0
  while (deaths < 5 && (await once.admin.unfinished({ states: ['processing'] })).length > 0) {
    const child = spawn(process.execPath, [PROGRAM, own.url, '3'], { stdio: ['ignore', 'ignore', 'inherit'] })
    const [, signal] = await event(child, 'close')
    expect(signal === 'SIGKILL' || deaths === 3).toBe(true)
    if (signal === 'SIGKILL') deaths += 1
    await own.advance(30_001)
  }
  const { rows } = await own.admin.query('select count(*)::int as n, count(distinct ref)::int as jobs from bookings')
  expect(await once.admin.unfinished({ states: ['parked'] })).toMatchObject([{ key: 'poison', claims: 3 }])
  expect([deaths, rows]).toEqual([3, [{ n: 29, jobs: 29 }]])
})
