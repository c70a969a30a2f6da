import { describe, onTestFinished } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../src/index.ts'
import { openDatabase, sharedMongo } from '../../support/mongodb.ts'
import { countedRefusalCases } from './counted-refusals.cases.ts'

describe.skipIf(sharedMongo === undefined)('on MongoDB', () => {
  countedRefusalCases(async () => {
    const database = await openDatabase(sharedMongo)
    onTestFinished(() => database.close())
    const store = mongodb(database.db)
    await createOnce({ store }).migrate()
    return store as never
  })
})
