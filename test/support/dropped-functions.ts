import type pg from 'pg'
import { runMigrations } from '../../src/adapters/stores/postgres/schema/migrate.ts'
import { shippedMigrations } from '../../src/adapters/stores/postgres/schema/schema.ts'

const DROPPED = `
  select replace(pg_get_functiondef(oid), 'former_schema', 'effectively_once') as sql
  from pg_proc where pronamespace = 'former_schema'::regnamespace
    and (proname, pronargs) not in (select proname, pronargs from pg_proc where pronamespace = 'effectively_once'::regnamespace)`

/** Brings back the SQL functions of releases up to 0.6.0 that today's migrations drop. */
export async function restoreDroppedFunctions(pool: pg.Pool): Promise<void> {
  const files = (await shippedMigrations()).filter(({ version }) => version <= 58)
  await runMigrations(pool, files, { schema: 'former_schema' })
  const { rows } = await pool.query<{ sql: string }>(DROPPED)
  const definitions = rows.map(({ sql }) => sql).join(';')
  await pool.query(`set local check_function_bodies = off; ${definitions}; drop schema former_schema cascade`)
}
