/** CI runs these cases on a replica set. */
import { afterAll, beforeAll, describe } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { openDatabase, sharedShards, type TestDatabase } from '../../../support/mongodb.ts'
import { Shop } from '../cancel/cancel.cases.ts'
import { waitCases } from './wait.cases.ts'

describe.skipIf(sharedShards === undefined)('waits and signals on two shards', () => {
  let database: TestDatabase
  const openShop = () => new Shop(mongodb(database.db, { answerTimeoutMs: 60_000 }) as Store<unknown>, false)
  beforeAll(async () => {
    database = await openDatabase(sharedShards)
    await openShop().once.migrate()
  }, 300_000)
  afterAll(() => database.close())
  waitCases(openShop)
})
