/**
 * `once.statement` with encryption: the user's statement, then its record, in one transaction. The rows have to pass through
 * this process to be encrypted, so they cannot be stored by the statement that makes them (./single-statement.ts).
 *
 * @module
 */

import type { NewRecord, UserStatement } from '../../../../contracts/store/operation/operation-store.ts'
import { classify } from '../connection/classify.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { withoutName } from '../connection/store-settings.ts'
import { wireOf } from '../connection/wire/strategies.ts'
import { highestPlaceholder } from './count-placeholders.ts'
import type { Statements } from './operation.sql.ts'
import { recordInsert } from './record.ts'

/** A process that freezes between the two statements must not keep the user's locks. */
const BEGIN = "begin; set local idle_in_transaction_session_timeout = '30s'"

/** Returns an error after which the client is clean again, so that a duplicate costs no connection. */
export async function encryptedStatement(
  client: PgClient,
  sql: Statements,
  { text, values = [] }: UserStatement,
  recordOf: (outcome: string) => NewRecord,
): Promise<{ readonly outcome: string } | { readonly error: unknown }> {
  const asked = highestPlaceholder(text)
  if (asked > values.length) {
    return { error: new TypeError(`once.statement got ${values.length} values for a text that asks for $${asked}`) }
  }
  const wire = wireOf(client)
  // COMMIT would end a transaction that another user of the pool has left open. The caller refuses such a client.
  if (wire.status === 'T' || wire.status === 'E') return { error: undefined }
  try {
    await client.query({ text: BEGIN })
    // sql-built: the user's own text without a final semicolon.
    const rowsAsJson = `/* effectively-once:operation.rows */ with w as (${text.trimEnd().replace(/;$/, '')}\n)
      select coalesce(pg_catalog.json_agg(w), '[]')::text as outcome from w`
    const { rows } = await wire.one({ text: rowsAsJson, values: [...values], columns: ['outcome'] }, values)
    const outcome = String(rows[0]?.['outcome'])
    await wire.one(withoutName(recordInsert(sql, recordOf(outcome), null)))
    await client.query({ text: 'commit' })
    return { outcome }
  } catch (error) {
    if (classify(error) === 'connection') throw error
    await client.query({ text: 'rollback' })
    return { error }
  }
}
