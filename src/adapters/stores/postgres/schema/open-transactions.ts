/**
 * Open transactions: the error of `migrate` names those that still blocked it when its time ran out.
 *
 * @module
 */

import { quoted } from '../../../../shared/identifier.ts'
import { owned } from '../connection/type-parsers.ts'
import { statements } from './migrate.sql.ts'
import { type SchemaAddress, withClient } from './schema.ts'

/**
 * A sentence with a space before it. Empty if they have ended or cannot be read, because it only adds to another failure.
 *
 * @param waitedFor - The build of an index also waits for older snapshots, whichever tables they read.
 */
export async function openTransactions(
  address: SchemaAddress,
  waitedFor: 'locks' | 'snapshots',
  signal: AbortSignal | undefined,
): Promise<string> {
  const { schema } = address
  const values = { schemaName: schema, withSnapshots: waitedFor === 'snapshots' }
  const statement = owned(statements(quoted(schema)).openTransactions(values))
  const result = await withClient(address, signal, (client) => client.query(statement)).catch(() => undefined)
  const names = result?.rows.map((row) => row['name']) ?? []
  return names.length === 0 ? '' : ` In the way: ${names.join('; ')}.`
}
