import pg from 'pg'
import { onTestFinished } from 'vitest'
import { createDatabase } from '../support/database.ts'
import { advance } from '../support/tables.ts'
import { takeOverCases } from './take-over.cases.ts'

takeOverCases(async () => {
  const database = await createDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(() => pool.end().then(() => database.drop()))
  return { url: database.url, advance: (ms) => advance(pool, ms) }
})
