/**
 * The call finder on PostgreSQL. Loaded at its first use.
 *
 * @module
 */

import type { CallFinder, CallRow } from '../../../../../contracts/store/admin/call-finder.ts'
import type { Connections } from '../../connection/connection-limiter.ts'
import type { PgClient, PgStatement } from '../../connection/driver-types.ts'
import { StatementRunner } from '../../connection/statement-runner.ts'
import type { PostgresSettings } from '../../connection/store-settings.ts'
import { statements } from './calls.sql.ts'
import { finder } from './finder.ts'

export function callFinder<C extends PgClient>(
  connections: Connections<C>,
  settings: PostgresSettings,
  schemaName: string,
): CallFinder {
  const runner = new StatementRunner(connections, settings)
  const sql = statements(settings.schema)
  const others = finder(connections, settings, schemaName)
  const read = async (statement: PgStatement) => (await runner.ask(statement, 'searching')).rows
  const number = async (statement: PgStatement) => (await read(statement)).map((row) => Number(row['value']))[0]
  return {
    operations: (ids) => others.operations(ids),
    withHashes: async (part, hashes, limit) => (await read(sql[`${part}Hashed`]({ hashes, limit }))).map(toCall),
    withFacts: async (ids, limit) => (await read(sql.withFacts({ ids, limit }))).map(toCall),
    nextHash: (part, first) => number(sql[`${part}NextHash`]({ first })),
    unhashedAtMs: (part) => number(sql[`${part}Unhashed`]()),
    recentCallers: async (scopeStart, rows) =>
      (await read(sql.recentCallers({ scopeStart, rows }))).map((row) => String(row['id'])),
  }
}

function toCall(row: Readonly<Record<string, unknown>>): CallRow {
  return {
    operation: String(row['operation_id']),
    effect: String(row['name']),
    state: row['state'] as CallRow['state'],
    providerKey: String(row['provider_key']),
    atMs: Math.floor(Number(row['at_ms'])),
    text: String(row['text']),
  }
}
