import pg from 'pg'
import postgresDriver from 'postgres'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { postgresJs } from '../../../../src/adapters/stores/postgres-js/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import type { LiveOp } from '../../../../src/index.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { codeOf, PREVIOUS } from '../../../support/released-code.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { databaseForOlderReleases } from '../../../support/upgraded-database.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { later, workOn } from '../family/family.cases.ts'
import { sendingKey } from '../sending-key.ts'
import { exhaustedCases, GIVES_UP } from './exhausted.cases.ts'
import { BOOKED, bulkCases, finalCases, withdrawal } from './final.cases.ts'

const shopOn = (store: unknown, isEncrypted = false) => new Shop(store as Store<unknown>, isEncrypted)

describe.for([false, true])('postgres (guarded and encrypted: %s)', (isGuarded) => {
  let setup: JobSetup
  let pool: pg.Pool
  const open = () => shopOn(postgres(isGuarded ? guardedPool(pool) : pool), isGuarded)
  beforeAll(async () => {
    setup = await openJobs()
    pool = new pg.Pool({ connectionString: setup.url, max: 10 })
  })
  afterAll(() => pool.end().then(() => setup.close()))
  exhaustedCases(open)
  finalCases(open)
  bulkCases(open)

  test('the code of the last error is readable in the table only without encryption', async () => {
    const shop = open()
    const error = Object.assign(new Error('no'), { code: 'ANN_IS_BROKE' })
    await shop.define(() => Promise.reject(error), GIVES_UP).run(shop.job)
    const { rowCount } = await pool.query(`select from effectively_once.job_event where detail like '%ANN_IS_BROKE%'`)
    expect(rowCount).toBe(isGuarded ? 0 : 1)
    expect((await shop.once.admin.show(shop.name))?.history.map(({ detail }) => detail).join()).toContain(error.code)
  })
})

describe('postgres.js', () => {
  let sql: postgresDriver.Sql
  beforeAll(async () => {
    const setup = await openJobs()
    sql = postgresDriver(setup.url, { max: 10 })
    return () => sql.end().then(() => setup.close())
  })
  exhaustedCases(() => shopOn(postgresJs(sql)))
  finalCases(() => shopOn(postgresJs(sql)))
})

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const open = () => shopOn(mongodb(database.db, { answerTimeoutMs: 60_000 }))
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await open().once.migrate()
  })
  afterAll(() => database.close())
  exhaustedCases(open)
  finalCases(open)
  bulkCases(open)
})

/** One kind in two processes. The code on the last release has no `final`. */
async function deploying(options: object = {}) {
  const database = await databaseForOlderReleases()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  const release = await codeOf(PREVIOUS)
  const old = { once: release.createOnce({ store: release.postgres(pool), quiet: true }) as Shop['once'] }
  const shop = shopOn(postgres(pool))
  const nap = (op: LiveOp<unknown>) => op.sleep('nap', 60_000)
  const kind = shop.define(withdrawal(shop, nap), options)
  const oldKind = old.once.define(kind.name, {
    async handler(op: LiveOp<unknown>) {
      await op.transaction('hold', () => shop.apply('hold'), { undo: () => shop.apply('release') })
      const facts = { amount: 400, currency: 'EUR', direction: 'out' } as const
      await op.effect('payout', {
        request: null,
        facts,
        delivery: 'keyed',
        call: sendingKey(() => shop.apply('payout')),
      })
      await nap(op)
    },
  })
  await kind.start(shop.job)
  return { shop, kind, oldKind, workOnOld: () => workOn(old, oldKind) }
}

test.for(['new', 'old'])(
  'after a payout by the %s code, the new code voids a cancel by the last release',
  async (payer) => {
    const { shop, kind, oldKind, workOnOld } = await deploying()
    await (payer === 'new' ? workOn(shop, kind) : workOnOld())
    expect(await oldKind.cancel(shop.name)).toBe('cancelling')
    // Its worker must leave the job alone.
    if (payer === 'new') await workOnOld()
    await later(shop)
    expect([shop.done, await kind.outcomes([shop.name])]).toMatchObject([BOOKED, [{ state: 'succeeded' }]])
  },
)

test('if the old code both pays out and compensates, the payout is listed for a person', async () => {
  const { shop, kind, workOnOld } = await deploying()
  await workOnOld()
  await kind.cancel(shop.name)
  await workOnOld()
  expect(shop.done).toEqual(['hold', 'payout', 'release'])
  expect(await shop.once.admin.unaccounted()).toMatchObject([{ effect: 'payout', applied: true, cause: 'cancelled' }])
})

test('the old code takes no job of a raised version', async () => {
  const { shop, kind, workOnOld } = await deploying({ version: 2 })
  await workOnOld()
  expect(shop.done).toEqual([])
  await workOn(shop, kind)
  expect([await kind.cancel(shop.name), shop.done]).toEqual(['decided', ['hold', 'payout']])
})
