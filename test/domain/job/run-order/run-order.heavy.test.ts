import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { memoryHarness } from '../../../support/harnesses/memory.ts'
import { mongoHarness } from '../../../support/harnesses/mongodb.ts'
import { pgliteHarness, pglitePool } from '../../../support/harnesses/pglite.ts'
import { sharedMongo } from '../../../support/mongodb.ts'
import { codeOf } from '../../../support/released-code.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { advance, empty } from '../../../support/tables.ts'
import { databaseForOlderReleases } from '../../../support/upgraded-database.ts'
import { ACT } from '../cancel/cancel.cases.ts'
import { openerOf, tickCases, turnCases, write } from './run-order.cases.ts'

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

const onServer = async (store: unknown) => ({
  store,
  advance: (ms: number) => advance(pool, ms),
  close: () => empty(pool),
})

describe('memory', () => tickCases(openerOf(() => memoryHarness.open())))
describe('postgres', () => {
  const open = openerOf(() => onServer(postgres(pool)))
  turnCases(open)
  tickCases(open)

  test('SC52: a parked run that release 0.3.0 has overtaken takes no step after a redrive', async () => {
    const database = await databaseForOlderReleases()
    const own = new pg.Pool({ connectionString: database.url })
    const openOwn = openerOf(async () => ({
      store: postgres(own),
      advance: (ms: number) => advance(own, ms),
      close: () => own.end().then(() => database.drop()),
    }))
    const [plan, release] = [await openOwn(write, { failuresMax: 1 }), await codeOf('21815d9')]
    await plan.change(1)
    const old = release.createOnce({ store: release.postgres(own) })
    const kind = old.define(plan.kind().name, { handler: (_op, seats: number) => plan.shop.apply(`write ${seats}`) })
    const worker = old.worker({ kinds: [kind] })
    await worker.start()
    for (const payload of [2, 3, 4, 5]) {
      await kind.start({ ...plan.shop.name, payload }, { whenExists: 'latest' })
      await worker.drain()
    }
    await old.close()
    expect(await plan.store.jobs.runs.ofKey(plan.firstId)).toHaveLength(2)
    expect(await plan.shop.once.admin.redrive({ id: plan.firstId }, ACT)).toBe('redriven')
    await plan.mend()
    expect([plan.shop.done.at(-1), await plan.listed()]).toEqual(['write 5', []])
  }, 300_000)
})
describe('a guarded pool, encrypted', () => turnCases(openerOf(() => onServer(postgres(guardedPool(pool))), true)))
describe('PGlite', () => {
  const inProcess = pglitePool({ pipeline: false })
  const harness = pgliteHarness(inProcess)
  beforeAll(async () => await (await harness.open()).close(), 120_000)
  afterAll(() => inProcess.end())
  turnCases(openerOf(() => harness.open()))
})
describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  const harness = mongoHarness(sharedMongo)
  const open = openerOf(() => harness.open())
  turnCases(open)
  tickCases(open)
})
