/**
 * Indexes that are no part of a migration, because their table may be large: the files of `sql/postgres/indexes`, and their
 * state in a database. They only make reads of operators fast, so no guarantee depends on them.
 *
 * @module
 */

import { quoted } from '../../../../shared/identifier.ts'
import type { PgResult, PgStatement } from '../connection/driver-types.ts'
import { statements } from './concurrent-indexes.sql.ts'
import { INDEXES } from './migration-files.ts'

export interface IndexFile {
  readonly name: string
  readonly table: string
  /** The name by which a user asks for it. Undefined if every database gets it. */
  readonly optional: string | undefined
  /** One statement, with `:schema` still in it. */
  readonly sql: string
}

/** An index that is missing, or that an interrupted build has left invalid. */
export interface LackingIndex extends IndexFile {
  readonly isInvalid: boolean
  readonly tableBytes: number
  readonly isOwner: boolean
  /** Another session builds an index on its table. */
  readonly isBuilding: boolean
  /** Of the server process that answered. */
  readonly pid: string
}

const FILE =
  /^-- why: .+\n(?:-- {2,}.+\n)*(?:-- optional: (\w+)\n)?(create index concurrently (\w+)\s+on :schema\.(\w+)\s[^;]+);\s*$/

export const INDEX_FILES: readonly IndexFile[] = Object.entries(INDEXES).map(([fileName, text]) => {
  const [, optional, sql = '', name = '', table = ''] = FILE.exec(text.replaceAll('\r\n', '\n')) ?? []
  if (`${name}.sql` !== fileName) throw new Error(`${fileName} must say why, and hold one index with its name`)
  return { name, table, optional, sql }
})

/** An optional index is wanted if `asked` names it, if it was begun, or if its table is new. */
export async function lackingIndexes(
  ask: (statement: PgStatement) => Promise<PgResult>,
  schema: string,
  asked: readonly string[] = [],
): Promise<LackingIndex[]> {
  const [names, tables] = [INDEX_FILES.map(({ name }) => name), INDEX_FILES.map(({ table }) => table)]
  const { rows } = await ask(statements(quoted(schema)).look({ schemaName: schema, names, tables }))
  return INDEX_FILES.flatMap((file) => {
    const row = rows.find(({ name }) => name === file.name) ?? {}
    const isInvalid = row['is_valid'] === false
    const isWanted =
      file.optional === undefined || asked.includes(file.optional) || isInvalid || Number(row['bytes'] ?? 0) === 0
    if (row['is_valid'] === true || !isWanted) return []
    const [isOwner, isBuilding] = [row['is_owner'] === true, row['is_building'] === true]
    return [{ ...file, isInvalid, isOwner, isBuilding, tableBytes: Number(row['bytes']), pid: String(row['pid']) }]
  })
}
