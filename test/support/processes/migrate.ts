/** Migrates MIGRATION_FILES (JSON: [name, text] pairs) and FUNCTIONS (JSON) into DATABASE_URL, in a process that can be killed. */
import pg from 'pg'
import { parseMigration } from '../../../src/adapters/stores/kit/migration-plan.ts'
import { runMigrations } from '../../../src/adapters/stores/postgres/schema/migrate.ts'

const pairs = JSON.parse(process.env['MIGRATION_FILES'] ?? '[]') as [string, string][]
const functions = process.env['FUNCTIONS']
const pool = new pg.Pool({ connectionString: process.env['DATABASE_URL'] })
await runMigrations(
  pool,
  pairs.map(([name, text]) => parseMigration(name, text)),
  {},
  functions === undefined ? undefined : JSON.parse(functions),
)
await pool.end()
