import { afterAll, beforeAll, describe } from 'vitest'
import { mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import type { Store } from '../../../../../src/contracts/store/store.ts'
import { startManyClaims } from '../../../../domain/job/start-many-claims.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../../support/mongodb.ts'

describe.skipIf(sharedMongo === undefined)('startMany on MongoDB', () => {
  let database: TestDatabase
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await mongodb(database.db).migrate()
  })
  afterAll(() => database.close())

  startManyClaims(() => mongodb(database.db, { answerTimeoutMs: 60_000 }) as unknown as Store<unknown>)
})
