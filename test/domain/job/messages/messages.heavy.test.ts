import pg from 'pg'
import { afterAll, beforeAll, describe } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { guardedPool, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { sharedScopeCases } from './shared-scope.cases.ts'
import { statusCases } from './status.cases.ts'

const shopOn = (store: unknown, isEncrypted = false) => new Shop(store as Store<unknown>, isEncrypted)

function allCases(open: () => Shop): void {
  sharedScopeCases(open)
  statusCases(open)
}

describe.for([false, true])('postgres (guarded and encrypted: %s)', (isGuarded) => {
  let setup: JobSetup
  let pool: pg.Pool
  beforeAll(async () => {
    setup = await openJobs()
    pool = new pg.Pool({ connectionString: setup.url, max: 10 })
  })
  afterAll(() => pool.end().then(() => setup.close()))
  allCases(() => shopOn(postgres(isGuarded ? guardedPool(pool) : pool), isGuarded))
})

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  const open = () => shopOn(mongodb(database.db, { answerTimeoutMs: 60_000 }))
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await open().once.migrate()
  })
  afterAll(() => database.close())
  allCases(open)
})
