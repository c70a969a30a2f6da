import { afterAll, beforeAll, describe } from 'vitest'
import { mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import type { Store } from '../../../../../src/contracts/store/store.ts'
import { compensationCases } from '../../../../domain/job/step/compensation.cases.ts'
import { Booking } from '../../../../domain/job/step/failures.cases.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../../support/mongodb.ts'

describe.skipIf(sharedMongo === undefined)('compensation on a replica set, encrypted', () => {
  let database: TestDatabase
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await mongodb(database.db).migrate()
  })
  afterAll(() => database.close())

  compensationCases(() => new Booking(mongodb(database.db, { answerTimeoutMs: 60_000 }) as Store<unknown>, true))
})
