/**
 * Restricted role: lists for a role that may not read payloads and error texts (docs/databases/postgres.md).
 *
 * The server refuses a statement that names a closed column, even in a branch that never runs. So the statements of `list`
 * put a comment with the word `data` before each such column of a select list.
 *
 * @module
 */

import { sqlState } from './classify.ts'
import type { PgResult, PgStatement } from './driver-types.ts'

const MARKED = /\/\* data \*\/ (\w+)/g

/** If the role lacks a right, asks again with null in place of the marked columns. Only for reads whose rows are shown. */
export async function withDataIfAllowed(
  statement: PgStatement,
  ask: (statement: PgStatement) => Promise<PgResult>,
): Promise<PgResult> {
  try {
    return await ask(statement)
  } catch (error) {
    const text = statement.text.replaceAll(MARKED, 'null::text as $1')
    if (text === statement.text || sqlState((error as Error).cause) !== '42501') throw error
    return await ask({ text, values: statement.values ?? [] })
  }
}
