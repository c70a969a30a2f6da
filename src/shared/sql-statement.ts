/**
 * SQL statement: the value that a statement of a `.sql` file becomes, and the name under which it is prepared.
 *
 * @module
 */

import { createHash } from 'node:crypto'

export interface SqlStatement {
  /** Absent if the statement is not prepared. */
  name?: string
  text: string
  values: unknown[]
  /** Columns of the answer, all read as text. A statement needs them to return rows from a batch. */
  columns?: readonly string[]
}

/** PostgreSQL compares 63 characters of a name, and a batch adds two to it. */
const NAME_CHARS_MAX = 61

/** All schemas that are used on a connection share its prepared statements, so the schema is part of the name. */
export function statementName(schema: string, statement: string): string {
  const name = `eo_${schema.replaceAll('"', '')}_${statement}`
  return name.length <= NAME_CHARS_MAX ? name : `eo_${createHash('sha256').update(name).digest('hex').slice(0, 40)}`
}
