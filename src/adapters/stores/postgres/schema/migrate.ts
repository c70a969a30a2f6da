/**
 * Migrate: brings one schema of a PostgreSQL database to the version of this release, file by file, and then its functions.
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
  FunctionsStep,
  MigrateOptions,
  MigrationFile,
  MigrationReport,
  MigrationStep,
} from '../../../../contracts/store/migration.ts'
import { isOnceError, OnceError } from '../../../../shared/errors.ts'
import { quoted, SCHEMA_DEFAULT, schemaName } from '../../../../shared/identifier.ts'
import { booleanOption, integerOption, refuseUnknownOptions, signalOption } from '../../../../shared/options.ts'
import { backoffMs, pause } from '../../../../shared/waiting.ts'
import { askedIndexes } from '../../kit/migration-plan.ts'
import { classify, sqlState } from '../connection/classify.ts'
import { serverAt } from '../connection/database-address.ts'
import type { PgClient, PgPool } from '../connection/driver-types.ts'
import { mayNotMigrate } from '../connection/errors.ts'
import { owned } from '../connection/type-parsers.ts'
import { STORE_NAME } from './database-name.ts'
import { type Functions, functionsStep } from './functions.ts'
import { statements } from './migrate.sql.ts'
import { openTransactions } from './open-transactions.ts'
import {
  firstLook,
  lookAtSchema,
  refuseSchema,
  type SchemaAddress,
  type SchemaLook,
  type Shipped,
  shippedFunctions,
  shippedMigrations,
  withClient,
} from './schema.ts'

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
 * Applies the migrations that the schema does not have yet, installs the SQL functions if its own are older, and then builds
 * the indexes that it lacks.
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
  const report = await runMigrations(pool, await shippedMigrations(), options, await shippedFunctions())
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

/** {@link migrate} without the indexes, with the files and functions given. */
export async function runMigrations(
  pool: PgPool,
  files: readonly MigrationFile[],
  options: PostgresMigrateOptions = {},
  functions?: Functions,
): Promise<MigrationReport> {
  const { schema, lockTimeoutMs, waitMs, signal, dryRun } = settingsOf(options)
  const address = { pool, schema }
  const shipped = { files, functions }
  const first = await firstLook(address, shipped, signal)
  const report = (applied: readonly { readonly version: number }[], steps: MigrationStep[], step?: FunctionsStep) => ({
    schema,
    dryRun,
    before: newest(first.applied),
    after: newest(applied),
    steps,
    ...(step && { functions: step }),
  })
  const planned = stepsFor(first, shipped, schema)
  if (dryRun || (planned.steps.length === 0 && planned.functions === undefined))
    return report([...first.applied, ...planned.steps], planned.steps, planned.functions)

  const steps: MigrationStep[] = []
  const deadline = performance.now() + waitMs
  let waits = 0
  let losses = 0
  for (;;) {
    const turn = await withClient(address, signal, (client) =>
      applyNext(client, address, shipped, lockTimeoutMs),
    ).catch((error: unknown): MigrationTurnEnd => afterError(error, address))
    if (turn.kind === 'current') return report(turn.applied, steps, turn.installed)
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
      const message = `Schema ${schema} in ${serverAt(address)} could not be migrated within ${waitMs} ms: ${turn.why}`
      const open = turn.kind === 'busy' ? await openTransactions(address, 'locks', signal) : ''
      const hint = `${open} Run migrate again${open && ' after that has ended'}.`.trim()
      throw new OnceError('TOO_BUSY', message, { cause: turn.cause, hint })
    }
    await pause(delayMs, signal)
    signal?.throwIfAborted()
  }
}

/** How one turn ended: a file committed, nothing left to do after it, or a reason to come back later. */
type MigrationTurnEnd =
  | { readonly kind: 'applied'; readonly step: MigrationStep }
  | {
      readonly kind: 'current'
      readonly applied: readonly AppliedMigration[]
      readonly installed?: FunctionsStep | undefined
    }
  | { readonly kind: 'busy' | 'lost'; readonly why: string; readonly cause?: unknown }

/** Runs the first missing file in one transaction, or else installs the functions. */
async function applyNext(
  client: PgClient,
  address: SchemaAddress,
  shipped: Shipped,
  lockTimeoutMs: number,
): Promise<MigrationTurnEnd> {
  const { schema } = address
  if (!(await beginLocked(client, schema, lockTimeoutMs))) return { kind: 'busy', why: 'another process is migrating' }
  const look = await lookAtSchema(client, address, shipped.files)
  refuseSchema(look, shipped, address)
  const {
    steps: [step],
    functions,
  } = stepsFor(look, shipped, schema)
  const next = step ?? functions
  if (next !== undefined) await client.query({ text: next.sql })
  const { command } = await client.query({ text: 'commit' })
  // PostgreSQL answers COMMIT of a failed transaction with this tag and no error.
  if (command !== 'COMMIT') return { kind: 'busy', why: `COMMIT was answered with ${command}` }
  return step === undefined
    ? { kind: 'current', applied: look.applied, installed: functions }
    : { kind: 'applied', step }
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

/** All that the schema lacks. The SQL of each step is whole, so that a dry run's output can be applied by hand. */
function stepsFor(look: SchemaLook, shipped: Shipped, schema: string) {
  // `::schema` would be a cast; everything else that says `:schema` is ours.
  const filled = (sql: string) => sql.replaceAll(/(?<!:):schema\b/g, quoted(schema))
  const files = look.plan.kind === 'pending' ? look.plan.files : []
  const steps = files.map(({ version, name, checksum, breaking, sql }, at): MigrationStep => {
    // Not `if not exists`: that asks for the right to create schemas even when a DBA has made this one.
    const create = at === 0 && !look.schemaExists ? 'create schema :schema;\n' : ''
    // sql-built: the values come from a file of this package, whose name is checked.
    const record = `insert into :schema.migration (version, name, checksum, breaking) values (${version}, '${name}', '${checksum}', ${breaking});`
    const naming = at === 0 && look.applied.length === 0 ? STORE_NAME : ''
    return { version, name, breaking, sql: filled(`${create}${sql}\n${record}\n${naming}`) }
  })
  const functions = functionsStep(shipped.functions, look.functions)
  return { steps, functions: functions && { ...functions, sql: filled(functions.sql) } }
}

function newest(applied: readonly { readonly version: number }[]): number | null {
  return applied.reduce<number | null>((most, { version }) => (most === null || version > most ? version : most), null)
}

/** Turns a passing error into a reason to try again, and rethrows any other. */
function afterError(error: unknown, address: SchemaAddress): MigrationTurnEnd {
  if (sqlState(error) === '55P03')
    return { kind: 'busy', why: 'other transactions held locks on the tables', cause: error }
  if (classify(error) === 'retry') return { kind: 'busy', why: 'other transactions were in the way', cause: error }
  // Whether the COMMIT of a lost connection arrived is read from the version table in the next turn.
  if (isOnceError(error, 'STORE_UNAVAILABLE')) return { kind: 'lost', why: 'the connection was lost', cause: error }
  if (isOnceError(error, 'SCHEMA_MISSING')) throw mayNotMigrate(error.cause, address)
  if (sqlState(error) === '42P07') throw unrecorded(error as Error, address)
  throw error
}

/** A file would create a table or an index that exists. */
function unrecorded(cause: Error, address: SchemaAddress): OnceError {
  const message = `Schema ${address.schema} in ${serverAt(address)} has tables that no recorded migration has made: ${cause.message}`
  const hint =
    'If they come from a dump without rows, copy the rows too; or drop these empty tables with their schema, and migrate again. If the name is one of yours, give the package a schema of its own.'
  return new OnceError('SCHEMA_MISSING', message, { cause, hint })
}
