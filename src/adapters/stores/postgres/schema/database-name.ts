/**
 * Database name: a random name that goes into provider keys and event ids.
 *
 * It is a row among the migrations, which commits with the first one. So only a new database gets a name, a dump keeps it, and earlier
 * releases refuse the database as after a breaking change. The numbers of files have four digits, so none can have its version.
 *
 * @module
 */

import type { PgClient } from '../connection/driver-types.ts'
import type { StatementRunner } from '../connection/statement-runner.ts'
import { statements } from './database-name.sql.ts'

// sql-built: a part of the first migration, which a dry run prints.
export const STORE_NAME = `insert into :schema.migration (version, name, checksum, breaking) values (10000, 'database_name', pg_catalog.gen_random_uuid(), true);\n`

/** `identity` is the same for all stores of a pool and schema, because an application may make one for each request. */
const names = /* @__PURE__ */ new WeakMap<object, Promise<string>>()

export function databaseName(identity: object, runner: StatementRunner<PgClient>, schema: string): Promise<string> {
  return names.getOrInsertComputed(identity, async () => {
    try {
      const { rows } = await runner.ask(statements(schema).databaseName(), 'reading the name of the database')
      return String(rows[0]?.['name'])
    } catch (error) {
      names.delete(identity)
      throw error
    }
  })
}

/** The tables may have been dropped and made again. */
export function forgetDatabaseName(identity: object): void {
  names.delete(identity)
}
