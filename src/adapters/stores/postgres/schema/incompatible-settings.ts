/**
 * Refuses the few settings of a database or role that would change the meaning of our statements.
 *
 * @module
 */

import { inOwnWords } from '../../../../shared/error-name.ts'
import { type DatabaseAddress, serverAt } from '../connection/database-address.ts'
import type { PgResult, PgStatement } from '../connection/driver-types.ts'
import { statements } from './migrate.sql.ts'

/** The server converts no text for `SQL_ASCII`. */
const ENCODINGS: readonly unknown[] = ['UTF8', 'SQL_ASCII']

/** @returns An error that names the setting, or undefined if the session is usable. */
export async function sessionError(
  ask: (statement: PgStatement) => Promise<PgResult>,
  address: DatabaseAddress,
): Promise<Error | undefined> {
  const { rows } = await ask(statements('').session())
  const problem = problemOf(rows[0] ?? {})
  if (problem === undefined) return undefined
  return inOwnWords(new Error(`effectively-once cannot work with the settings of ${serverAt(address)}: ${problem}`))
}

function problemOf({ client_encoding, array_nulls, look_alike }: Record<string, unknown>): string | undefined {
  if (typeof look_alike === 'string') {
    return `search_path puts the ${look_alike} before the built-in one. Remove pg_catalog from search_path, or name it first`
  }
  if (!ENCODINGS.includes(client_encoding)) {
    return `client_encoding is ${String(client_encoding)}, but the driver sends UTF8. Do not set it on these connections`
  }
  return array_nulls === 'off' ? 'array_nulls is off. Set it to on for this role' : undefined
}
