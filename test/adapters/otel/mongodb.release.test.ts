import { afterAll, beforeAll, describe } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../support/mongodb.ts'
import { storedClaims } from './stored-claims.ts'

describe.skipIf(sharedMongo === undefined)('on MongoDB', () => {
  let database: TestDatabase
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    await mongodb(database.db).migrate()
  })
  afterAll(() => database.close())
  storedClaims(() => mongodb(database.db, { answerTimeoutMs: 60_000 }) as unknown as Store<unknown>)
})
