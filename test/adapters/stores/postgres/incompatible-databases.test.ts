/** Databases that only speak PostgreSQL's protocol. A real PostgreSQL gives their answer to `version()`. */
import pg from 'pg'
import { expect, onTestFinished, test } from 'vitest'
import { postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { migratedDatabase } from '../../../support/database.ts'

test('check and migrate name CockroachDB and YugabyteDB, even if our other statements fail there', async () => {
  const database = await migratedDatabase()
  const pool = new pg.Pool({ connectionString: database.url })
  onTestFinished(async () => {
    await pool.end()
    await database.drop()
  })
  const store = postgres(pool)
  const answer = (version: string) =>
    pool.query(`create or replace function pg_catalog.version() returns text language sql as $$ select '${version}' $$`)
  await pool.query('alter function pg_catalog.version() rename to own_version')

  await answer('PostgreSQL 15.2-YB-2.25.1.0-b0 on x86_64-pc-linux-gnu')
  await expect(store.check()).rejects.toThrow(/is YugabyteDB: .*out of order/)
  await expect(store.migrate()).rejects.toThrow('is YugabyteDB')

  await pool.query('alter function pg_catalog.current_schemas(boolean) rename to own_schemas')
  await answer('CockroachDB CCL v25.4.0 (x86_64-pc-linux-gnu, built 2025/10/28)')
  await expect(store.check()).rejects.toThrow(/is CockroachDB: .*advisory locks/)
  await expect(store.migrate()).rejects.toThrow('is CockroachDB')

  await answer('PostgreSQL 17.2 (Debian 17.2-1.pgdg120+1) on x86_64-pc-linux-gnu')
  await expect(store.check()).rejects.toThrow('current_schemas')
})
