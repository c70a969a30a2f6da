/**
 * Migrations: parses numbered SQL files, and plans which of them a database still needs.
 *
 * Pure and the same for every dialect; a store reads its files and its version table and asks `planMigrations`.
 * A file is never edited after a release: its checksum is stored when it is applied and compared ever after.
 * A file that the previous release cannot work with says `compatible: no`; only such a file makes an older
 * release refuse the database, so that a rolling deploy works in all other cases. (SC58, B114)
 *
 * @module
 */

import { createHash } from '../../shared/crypto.ts'
import { choiceOption } from '../../shared/options.ts'

/** One numbered SQL file as shipped. */
export interface MigrationFile {
  /** The number in front of the file's name. */
  readonly version: number
  /** The file's name without `.sql`, such as `0001_operation`. */
  readonly name: string
  /** The SQL with `:schema` still in it. */
  readonly sql: string
  /** SHA-256 of the text with line ends as LF, hexadecimal. */
  readonly checksum: string
  /** Whether releases that do not know this file must refuse the database. */
  readonly breaking: boolean
}

/** One row of the version table. */
export interface AppliedMigration {
  readonly version: number
  readonly name: string
  readonly checksum: string
  readonly breaking: boolean
}

/** A migration. */
export interface MigrationStep {
  readonly version: number
  readonly name: string
  /** Whether releases that do not know this migration can no longer use the tables. */
  readonly breaking: boolean
  /** The SQL statements, with the name of the schema filled in. */
  readonly sql: string
}

/** An index that `migrate` builds after the migrations, without blocking writers. The tables work without it. */
export interface IndexStep {
  readonly name: string
  readonly sql: string
  /** If it was not built: the reason and the next step. */
  readonly lacking?: string | undefined
}

/** An index that costs each write something, and is built only on request. */
export type OptionalIndex = 'scope'

/** The result of `migrate`, or its plan with `dryRun`. */
export interface MigrationReport {
  readonly schema: string
  readonly dryRun: boolean
  /** Version before the migration; null if there were no tables. */
  readonly before: number | null
  /** Version after the migration; with `dryRun`, the version it would reach. */
  readonly after: number | null
  /** The migrations that ran, in order; with `dryRun`, those that would run. Empty if the tables are up to date. */
  readonly steps: readonly MigrationStep[]
  /** On PostgreSQL: the indexes that were missing or invalid. Absent if there were none. */
  readonly indexes?: readonly IndexStep[] | undefined
}

/** Options of `migrate`. */
export interface MigrateOptions {
  /** Change nothing, and report the migrations that would run. Default false. */
  readonly dryRun?: boolean | undefined
  /** Also build this optional index, which then stays. `scope` lets `find` list the operations of one customer. Default none. */
  readonly index?: OptionalIndex | undefined
  /** Stops between two statements. Committed migrations stay. */
  readonly signal?: AbortSignal | undefined
}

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
