/**
 * Store contract, migrations. A store reads its files and its version table, and ../../adapters/stores/kit/migration-plan.ts decides.
 *
 * A file is never edited after a release: its checksum is stored when it is applied and compared ever after.
 * A file that the previous release cannot work with says `compatible: no`; only such a file makes an older
 * release refuse the database, so that a rolling deploy works in all other cases. (SC58, B114)
 *
 * @module
 */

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

/** The installation of the package's SQL functions, which follows the migrations in one transaction. */
export interface FunctionsStep {
  /** The revision that the schema had; null if it had none. */
  readonly before: number | null
  readonly after: number
  /** The SQL statements, with the name of the schema filled in. */
  readonly sql: string
}

/**
 * An index that `migrate` builds after the migrations, without blocking writers. The tables work without it.
 *
 * @remarks
 * `create index concurrently` waits for older transactions. If a build fails, the command exits with 1 and `doctor` warns. The next
 * `migrate` rebuilds an index that was left invalid. Through a pooler or postgres.js, the role's `statement_timeout` limits a build.
 */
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
  /** On PostgreSQL: the functions that were installed; with `dryRun`, that would be. Absent if they are up to date. */
  readonly functions?: FunctionsStep | undefined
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
