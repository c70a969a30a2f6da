import pg from 'pg'
import { afterAll, beforeAll, describe } from 'vitest'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../../src/contracts/store/store.ts'
import { createOnce } from '../../../../src/index.ts'
import { migratedDatabase } from '../../../support/database.ts'
import { openDatabase, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { sized } from '../../../support/sized.ts'
import { matrixCases } from './matrix.cases.ts'

describe('postgres', () => {
  let pool: pg.Pool
  beforeAll(async () => {
    const database = await migratedDatabase()
    pool = new pg.Pool({ connectionString: database.url, max: 10 })
    return () => pool.end().then(() => database.drop())
  })
  const open = () => postgres(pool) as Store<unknown>
  matrixCases(() => [open(), open()])
})

if (sized(true, false, true)) {
  describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
    let database: TestDatabase
    const open = () => mongodb(database.db, { answerTimeoutMs: 60_000 }) as Store<unknown>
    beforeAll(async () => {
      database = await openDatabase(sharedMongo)
      await createOnce({ store: open() }).migrate()
    })
    afterAll(() => database.close())
    matrixCases(() => [open(), open()], ['claimAlong', 'settlePrefetched'])
  })
}
