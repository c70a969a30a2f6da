import { afterAll, beforeAll, beforeEach, describe } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { createOnce } from '../../../../src/index.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { type JobSetup, openJobs } from '../../../support/scenes/jobs.ts'
import { defaultCases } from './defaults.cases.ts'
import { RunningShop } from './running.ts'

/** Time passes for all jobs of a database, so each test begins with an empty one. */
function casesOn(store: () => Store<unknown>): void {
  beforeEach(async () => await (await store().wiper?.())?.wipe([]))
  defaultCases(() => new RunningShop(store(), true))
}

describe('postgres, encrypted', () => {
  let setup: JobSetup
  beforeAll(async () => void (setup = await openJobs()))
  afterAll(() => setup.close())
  casesOn(() => postgres(setup.admin) as Store<unknown>)
})

describe.skipIf(sharedMongo === undefined)('MongoDB, encrypted', () => {
  let database: TestDatabase
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await createOnce({ store: mongodb(database.db) }).migrate()
  })
  afterAll(() => database.close())
  casesOn(() => mongodb(database.db, { answerTimeoutMs: 60_000 }) as unknown as Store<unknown>)
})
