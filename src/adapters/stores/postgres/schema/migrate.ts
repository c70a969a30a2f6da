/**
 * Migrate: brings one schema of a PostgreSQL database to the version of this release, file by file.
 *
 * Each file runs in a transaction of its own under a transaction-level advisory lock, and its row in the version
 * table commits with it: any number of nodes may migrate at once, a killed one leaves whole files only, and
 * nothing depends on the session, so PgBouncer in transaction mode is fine. A statement that waits for a table
 * lock makes every later reader of that table wait too; so a file waits at most `lockTimeoutMs`, gives way,
 * and comes back with jitter. (SC58, B114)
 *
 * @module
 */

import type {
  AppliedMigration,
  MigrateOptions,
  MigrationFile,
  MigrationReport,
  MigrationStep,
} from '../../../../contracts/store/migration.ts'
import { askedIndexes } from '../../../../contracts/store/rules/migration-plan.ts'
import { isOnceError, OnceError } from '../../../../shared/errors.ts'
import { quoted, SCHEMA_DEFAULT, schemaName } from '../../../../shared/identifier.ts'
import { booleanOption, integerOption, refuseUnknownOptions, signalOption } from '../../../../shared/options.ts'
import { backoffMs, pause } from '../../../../shared/waiting.ts'
import { classify, sqlState } from '../connection/classify.ts'
import { type DatabaseAddress, serverAt } from '../connection/database-address.ts'
import type { PgClient, PgPool } from '../connection/driver-types.ts'
import { mayNotMigrate } from '../connection/errors.ts'
import { owned } from '../connection/type-parsers.ts'
import { statements } from './migrate.sql.ts'
import { firstLook, lookAtSchema, refuseSchema, type SchemaAddress, shippedMigrations, withClient } from './schema.ts'

/** Options of `migrate` on PostgreSQL. */
export interface PostgresMigrateOptions extends MigrateOptions {
  /** Schema of the tables, created if it is missing. Default `effectively_once`. */
  readonly schema?: string | undefined
  /**
   * How long a statement waits for a lock, milliseconds. Then it gives way to the traffic of the application and tries
   * again later. Default 1_000; 10 to 10_000.
   */
  readonly lockTimeoutMs?: number | undefined
  /**
   * Longest total wait for locks and for another process that migrates, milliseconds. Default 60_000; 100 to 3_600_000.
   */
  readonly waitMs?: number | undefined
}

/** A statement of a migration that runs longer than this is stuck. */
const STATEMENT_MS = 600_000
/** A migrating node that vanished gives its lock back after this. */
const IDLE_MS = 60_000
const BETWEEN = { minMs: 100, maxMs: 2_000 }
const CONNECTION_LOSSES_MAX = 5

/**
 * Applies the SQL files of this release that the schema does not have yet, and then builds the indexes that it lacks.
 *
 * Safe to call from every node at start: with nothing to do it is a few reads, and needs no right but to read
 * the version table.
 *
 * @throws {OnceError} `SCHEMA_NEWER` a newer release made a breaking change, or an applied file has another content
 *   here; `REPLICA_REFUSED` the pool leads to a standby or a read-only server; `TOO_BUSY` locks could not be had
 *   within `waitMs`, nothing half done; `STORE_UNAVAILABLE` the connection was lost again and again.
 * @throws {TypeError} An unknown option, or `schema` is not a plain lower-case identifier. (T9)
 */
export async function migrate(pool: PgPool, options: PostgresMigrateOptions = {}): Promise<MigrationReport> {
  const report = await runMigrations(pool, await shippedMigrations(), options)
  const { schema, lockTimeoutMs, ...plan } = settingsOf(options)
  const begin = (client: PgClient) => beginLocked(client, schema, lockTimeoutMs)
  const { buildIndexes } = await import('./build-indexes.ts')
  const indexes = await buildIndexes({ pool, schema }, { ...plan, begin })
  return indexes.length === 0 ? report : { ...report, indexes }
}

function settingsOf(options: PostgresMigrateOptions) {
  refuseUnknownOptions('migrate', options, ['schema', 'dryRun', 'index', 'signal', 'lockTimeoutMs', 'waitMs'])
  return {
    schema: schemaName('schema', options.schema ?? SCHEMA_DEFAULT),
    lockTimeoutMs: integerOption('lockTimeoutMs', options.lockTimeoutMs, { min: 10, max: 10_000, default: 1_000 }),
    waitMs: integerOption('waitMs', options.waitMs, { min: 100, max: 3_600_000, default: 60_000 }),
    signal: signalOption('signal', options.signal),
    dryRun: booleanOption('dryRun', options.dryRun, false),
    asked: askedIndexes(options),
  }
}

/** The migrations of {@link migrate}, with the files given. */
export async function runMigrations(
  pool: PgPool,
  files: readonly MigrationFile[],
  options: PostgresMigrateOptions = {},
): Promise<MigrationReport> {
  const { schema, lockTimeoutMs, waitMs, signal, dryRun } = settingsOf(options)
  const address = { pool, schema }
  const first = await firstLook(address, files, signal)
  const before = newest(first.applied)
  const planned = first.plan.kind === 'pending' ? first.plan.files : []
  if (dryRun || planned.length === 0) {
    const steps = planned.map((file) => stepOf(file, schema))
    return { schema, dryRun, before, after: newest([...first.applied, ...steps]), steps }
  }

  const steps: MigrationStep[] = []
  const deadline = performance.now() + waitMs
  let waits = 0
  let losses = 0
  for (;;) {
    const turn = await withClient(address, signal, (client) => applyNext(client, address, files, lockTimeoutMs)).catch(
      (error: unknown): MigrationTurnEnd => afterError(error, address),
    )
    if (turn.kind === 'current') return { schema, dryRun, before, after: newest(turn.applied), steps }
    if (turn.kind === 'applied') {
      steps.push(turn.step)
      waits = 0
      continue
    }
    if (turn.kind === 'lost' && ++losses > CONNECTION_LOSSES_MAX) {
      const message = `The connection was lost ${losses} times while migrating schema ${schema} in ${serverAt(address)}`
      const hint = "Read the server's log, then run migrate again."
      throw new OnceError('STORE_UNAVAILABLE', message, { cause: turn.cause, hint })
    }
    const delayMs = backoffMs(++waits, BETWEEN)
    if (performance.now() + delayMs > deadline) {
      const message = `Schema ${schema} in ${serverAt(address)} could not be migrated within ${waitMs} ms (waitMs): ${turn.why}`
      const hint = 'Run migrate again; end long transactions on these tables first, or raise `waitMs`.'
      throw new OnceError('TOO_BUSY', message, { cause: turn.cause, hint })
    }
    await pause(delayMs, signal)
    signal?.throwIfAborted()
  }
}

/** How one turn ended: a file committed, nothing left to do, or a reason to come back later. */
type MigrationTurnEnd =
  | { readonly kind: 'applied'; readonly step: MigrationStep }
  | { readonly kind: 'current'; readonly applied: readonly AppliedMigration[] }
  | { readonly kind: 'busy' | 'lost'; readonly why: string; readonly cause?: unknown }

/** Runs the first missing file and its row in the version table in one transaction. */
async function applyNext(
  client: PgClient,
  address: SchemaAddress,
  files: readonly MigrationFile[],
  lockTimeoutMs: number,
): Promise<MigrationTurnEnd> {
  const { schema } = address
  const sql = statements(quoted(schema))
  if (!(await beginLocked(client, schema, lockTimeoutMs))) return { kind: 'busy', why: 'another process is migrating' }
  const look = await lookAtSchema(client, address, files)
  refuseSchema(look, address)
  const { plan, applied, schemaExists } = look
  const file = plan.kind === 'pending' ? plan.files[0] : undefined
  if (file === undefined) {
    await client.query({ text: 'rollback' })
    return { kind: 'current', applied }
  }
  const step = stepOf(file, schema)
  // Not `if not exists`: that asks for the right to create schemas even when a DBA has made this one.
  if (!schemaExists) await client.query({ text: `create schema ${quoted(schema)}` })
  await client.query({ text: step.sql })
  await client.query(sql.record(file))
  const { command } = await client.query({ text: 'commit' })
  // PostgreSQL answers COMMIT of a failed transaction with this tag and no error.
  if (command !== 'COMMIT') return { kind: 'busy', why: `COMMIT of ${file.name} was answered with ${command}` }
  return { kind: 'applied', step }
}

/** False, and outside a transaction, if another process has the lock. */
async function beginLocked(client: PgClient, schema: string, lockTimeoutMs: number): Promise<boolean> {
  const limits = { lockMs: String(lockTimeoutMs), statementMs: String(STATEMENT_MS), idleMs: String(IDLE_MS) }
  await client.query({ text: 'begin isolation level read committed' })
  const { rows } = await client.query(owned(statements(quoted(schema)).lock({ schemaName: schema, ...limits })))
  if (rows[0]?.['locked'] === true) return true
  await client.query({ text: 'rollback' })
  return false
}

function stepOf(file: MigrationFile, schema: string): MigrationStep {
  // `::schema` would be a cast; everything else that says `:schema` is ours.
  const sql = file.sql.replaceAll(/(?<!:):schema\b/g, quoted(schema))
  return { version: file.version, name: file.name, breaking: file.breaking, sql }
}

function newest(applied: readonly { readonly version: number }[]): number | null {
  return applied.reduce<number | null>((most, { version }) => (most === null || version > most ? version : most), null)
}

/** Turns a passing error into a reason to try again, and rethrows any other. */
function afterError(error: unknown, address: DatabaseAddress): MigrationTurnEnd {
  if (sqlState(error) === '55P03')
    return { kind: 'busy', why: 'other transactions held locks on the tables', cause: error }
  if (classify(error) === 'retry') return { kind: 'busy', why: 'other transactions were in the way', cause: error }
  // Whether the COMMIT of a lost connection arrived is read from the version table in the next turn.
  if (isOnceError(error, 'STORE_UNAVAILABLE')) return { kind: 'lost', why: 'the connection was lost', cause: error }
  if (isOnceError(error, 'SCHEMA_MISSING')) throw mayNotMigrate(error.cause, address)
  throw error
}
