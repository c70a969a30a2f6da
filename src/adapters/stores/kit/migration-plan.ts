/**
 * Migrations: parses numbered SQL files, and plans which of them a database still needs.
 *
 * @module
 */

import type {
  AppliedMigration,
  MigrateOptions,
  MigrationFile,
  OptionalIndex,
} from '../../../contracts/store/migration.ts'
import { createHash } from '../../../shared/crypto.ts'
import { choiceOption } from '../../../shared/options.ts'

export function askedIndexes({ index }: MigrateOptions): OptionalIndex[] {
  return index === undefined ? [] : [choiceOption('index', index, ['scope'], 'scope')]
}

/**
 * The state of a database for a release that ships `files`.
 * - `current`: everything is applied; newer compatible files may be there too.
 * - `pending`: these files are missing.
 * - `newer`: a file this release does not know was applied, and it is breaking.
 * - `edited`: a file was applied with other content than this release ships.
 */
export type MigrationPlan =
  | { readonly kind: 'current' }
  | { readonly kind: 'pending'; readonly files: readonly MigrationFile[] }
  | { readonly kind: 'newer'; readonly name: string }
  | { readonly kind: 'edited'; readonly name: string; readonly applied: AppliedMigration }

/** `files` must be in ascending order. */
export function planMigrations(files: readonly MigrationFile[], applied: readonly AppliedMigration[]): MigrationPlan {
  const known = new Map(files.map((file) => [file.version, file]))
  for (const row of applied) {
    const file = known.get(row.version)
    if (file === undefined) {
      if (row.breaking) return { kind: 'newer', name: row.name }
    } else if (file.checksum !== row.checksum) {
      return { kind: 'edited', name: file.name, applied: row }
    }
  }
  const done = new Set(applied.map((row) => row.version))
  const pending = files.filter((file) => !done.has(file.version))
  return pending.length === 0 ? { kind: 'current' } : { kind: 'pending', files: pending }
}

const FILE_NAME = /^(\d{4})_[a-z][a-z0-9_]*\.sql$/

const HEADER =
  /^-- (\S+) \([a-z]+\)\n-- why: +\S[^\n]*\n(?:-- {2,}[^\n]*\n)*-- lock: +\S[^\n]*\n(?:-- {2,}[^\n]*\n)*-- compatible: +(yes|no)\b/

const TRANSACTION_CONTROL = /^\s*(begin|commit|rollback|start\s+transaction)\s*(work\s*|transaction\s*)?;/im

/**
 * Reads one file: its number from the name, whether it is breaking from the header.
 *
 * @throws {Error} The name or the header does not have the required form, or the file ends the
 *   transaction it runs in.
 */
export function parseMigration(fileName: string, text: string): MigrationFile {
  const version = FILE_NAME.exec(fileName)?.[1]
  if (version === undefined) throw new Error(`${fileName}: a migration is named NNNN_name.sql`)
  const sql = text.replaceAll('\r\n', '\n')
  const header = HEADER.exec(sql)
  if (header === null || header[1] !== fileName) {
    throw new Error(`${fileName}: the header must name the file and say why, lock and compatible: yes|no`)
  }
  if (TRANSACTION_CONTROL.test(sql)) {
    throw new Error(`${fileName}: a migration runs in one transaction and must not end or begin one`)
  }
  return {
    version: Number(version),
    name: fileName.slice(0, -'.sql'.length),
    sql,
    checksum: createHash('sha256').update(sql).digest('hex'),
    breaking: header[2] === 'no',
  }
}
