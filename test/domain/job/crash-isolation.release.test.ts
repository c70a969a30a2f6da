/** Jobs that have crashed, on real databases. */
import pg from 'pg'
import { describe, onTestFinished } from 'vitest'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { migratedDatabase } from '../../support/database.ts'
import { migratedPglite } from '../../support/migrated-pglite.ts'
import { reusedDatabase, sharedMongo } from '../../support/mongodb.ts'
import { crashIsolationCases } from './crash-isolation.cases.ts'

describe('on PostgreSQL', () => {
  crashIsolationCases(async () => {
    const database = await migratedDatabase()
    const pool = new pg.Pool({ connectionString: database.url })
    onTestFinished(() => pool.end().then(() => database.drop()))
    return postgres(pool)
  })
})

describe('on PGlite', () => {
  crashIsolationCases(() => {
    const pool = migratedPglite()
    onTestFinished(() => pool.end())
    return postgres(pool)
  })
})

describe.skipIf(sharedMongo === undefined)('on MongoDB', () => {
  crashIsolationCases(
    async () => mongodb((await reusedDatabase(sharedMongo)).db, { answerTimeoutMs: 60_000 }) as Store<unknown>,
  )
})
