import pg from 'pg'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { exhaustedCases, GIVES_UP } from './exhausted.cases.ts'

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

  test('the code of the last error is readable in the table only without encryption', async () => {
    const shop = open()
    const error = Object.assign(new Error('no'), { code: 'ANN_IS_BROKE' })
    await shop.define(() => Promise.reject(error), GIVES_UP).run(shop.job)
    const { rowCount } = await pool.query(`select from effectively_once.job_event where detail like '%ANN_IS_BROKE%'`)
    expect(rowCount).toBe(isGuarded ? 0 : 1)
    expect((await shop.once.admin.show(shop.name))?.history.map(({ detail }) => detail).join()).toContain(error.code)
  })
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
})
