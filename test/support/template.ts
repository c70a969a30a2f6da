/** The migrated database that test files copy: copying takes a fraction of the time that migrating takes. */
import { randomBytes } from 'node:crypto'
import pg from 'pg'
import { migrate } from '../../src/adapters/stores/postgres/schema/migrate.ts'

/** Makes it on a private server, and returns its name. */
export async function makeTemplate(server: string): Promise<string> {
  const name = `template_${randomBytes(6).toString('hex')}`
  const admin = new pg.Client({ connectionString: server })
  await admin.connect()
  await admin.query(`create database ${name}`)
  await admin.end()
  const url = new URL(server)
  url.pathname = `/${name}`
  const pool = new pg.Pool({ connectionString: url.href, max: 1 })
  await migrate(pool)
  await pool.end()
  return name
}
