/**
 * Schema: which of our SQL files a database has, and whether this release can work with it.
 *
 * @module
 */

import type { AppliedMigration, MigrationFile } from '../../../../contracts/store/migration.ts'
import { isOnceError, OnceError } from '../../../../shared/errors.ts'
import { quoted, SCHEMA_DEFAULT, schemaName } from '../../../../shared/identifier.ts'
import { isError } from '../../../../shared/unknown-values.ts'
import { bounded } from '../../../../shared/waiting.ts'
import { type MigrationPlan, parseMigration, planMigrations } from '../../kit/migration-plan.ts'
import { classify } from '../connection/classify.ts'
import { Connections } from '../connection/connection-limiter.ts'
import { type DatabaseAddress, serverAt } from '../connection/database-address.ts'
import type { PgClient, PgPool } from '../connection/driver-types.ts'
import { hiddenRows, notMigrated, readOnly, toOnceError } from '../connection/errors.ts'
import { owned } from '../connection/type-parsers.ts'
import { type Functions, functionsStep, type Revision, storedRevision } from './functions.ts'
import { incompatibleDatabaseError } from './incompatible-databases.ts'
import { sessionError } from './incompatible-settings.ts'
import { statements } from './migrate.sql.ts'

/** What a release brings to a schema. */
export interface Shipped {
  readonly files: readonly MigrationFile[]
  readonly functions?: Functions | undefined
}

/** The state of a schema at one moment. */
export interface SchemaLook {
  readonly plan: MigrationPlan
  readonly applied: readonly AppliedMigration[]
  readonly functions: Revision | undefined
  readonly schemaExists: boolean
  /** As `server_version_num`: 170010 is 17.10. */
  readonly serverVersion: number
}

export interface SchemaAddress extends DatabaseAddress {
  readonly pool: PgPool
  /** Without quotes. */
  readonly schema: string
}

const ACQUIRE_TIMEOUT_MS = 15_000
/** For all statements of one check. Without it, a part that starts on a dead connection would neither run nor stop. */
const CHECK_MS = 15_000
const SERVER_VERSION_MIN = 140_000

/**
 * Refuses a database that this release cannot work with. Reads only.
 *
 * @throws {OnceError} `SCHEMA_MISSING` our tables or functions are missing or older; `SCHEMA_NEWER`; `REPLICA_REFUSED`.
 */
export async function checkSchema(
  pool: PgPool,
  options: { readonly schema?: string | undefined; readonly signal?: AbortSignal | undefined } = {},
): Promise<void> {
  const schema = schemaName('schema', options.schema ?? SCHEMA_DEFAULT)
  const shipped = { files: await shippedMigrations(), functions: await shippedFunctions() }
  const address = { pool, schema }
  const look = await firstLook(address, shipped, options.signal, CHECK_MS)
  const { plan } = look
  if (plan.kind === 'pending') {
    const names = plan.files.map((file) => file.name).join(', ')
    if (look.applied.length === 0) throw notMigrated('missing', `schema ${schema} was never migrated`, address)
    throw notMigrated('outdated', `schema ${schema} lacks ${names}`, address)
  }
  const step = functionsStep(shipped.functions, look.functions)
  if (step !== undefined) {
    const has = step.before === null ? '' : ` and has revision ${step.before}`
    throw notMigrated('outdated', `schema ${schema} lacks revision ${step.after} of the SQL functions${has}`, address)
  }
}

/** Reads the state of the schema. Throws if this release must not touch it, or cannot work with the session's settings. */
export async function firstLook(
  address: SchemaAddress,
  shipped: Shipped,
  signal: AbortSignal | undefined,
  boundMs?: number,
): Promise<SchemaLook> {
  const read = async (client: PgClient) =>
    (await incompatibleDatabaseError(client, address)) ??
    (await sessionError((statement) => client.query(owned(statement)), address)) ??
    (await lookAtSchema(client, address, shipped.files))
  const look = await withClient(address, signal, async (client) => {
    if (boundMs === undefined) return await read(client)
    const answer = await bounded(read(client), boundMs)
    if (answer.kind === 'timeout') throw new Error(`no answer within ${boundMs} ms`)
    return answer.value
  })
  // Thrown here, because `withClient` takes an error without an SQLSTATE for a lost connection.
  if (isError(look)) throw look
  refuseSchema(look, shipped, address)
  return look
}

let parsed: Promise<readonly MigrationFile[]> | undefined

/** The files of this release in order. Loaded at the first use: only a check of the schema and `migrate` need them. */
export function shippedMigrations(): Promise<readonly MigrationFile[]> {
  parsed ??= import('./migration-files.ts').then(({ MIGRATIONS }) => parseMigrations(MIGRATIONS))
  return parsed
}

export async function shippedFunctions(): Promise<Functions> {
  return (await import('./migration-files.ts')).FUNCTIONS
}

function parseMigrations(texts: Readonly<Record<string, string>>): readonly MigrationFile[] {
  const files = Object.keys(texts)
    .sort()
    .map((name) => parseMigration(name, texts[name] ?? ''))
  files.forEach((file, index) => {
    if (file.version === files[index - 1]?.version) throw new Error(`two migrations have number ${file.version}`)
  })
  return files
}

/** Reads the applied migrations and plans the missing ones. @throws {OnceError} REPLICA_REFUSED. */
export async function lookAtSchema(
  client: PgClient,
  { pool, schema }: SchemaAddress,
  files: readonly MigrationFile[],
): Promise<SchemaLook> {
  const { rows } = await client.query(owned(statements(quoted(schema)).look({ schemaName: schema })))
  const facts = rows[0] ?? {}
  if (facts['standby'] === true || facts['read_only'] === true) throw readOnly({ pool })
  const schemaExists = facts['schema_exists'] === true
  const applied = facts['table_exists'] === true ? await readApplied(client, schema) : []
  // The first file creates the table and its first row together.
  if (facts['row_security'] === true && applied.length === 0) throw hiddenRows('migration', { pool, schema })
  return {
    plan: planMigrations(files, applied),
    applied,
    functions: storedRevision(facts['functions_revision']),
    schemaExists,
    serverVersion: Number(facts['server_version']),
  }
}

async function readApplied(client: PgClient, schema: string): Promise<readonly AppliedMigration[]> {
  const { rows } = await client.query(owned(statements(quoted(schema)).applied()))
  return rows.map((row) => ({
    version: Number(row['version']),
    name: String(row['name']),
    checksum: String(row['checksum']),
    breaking: row['breaking'] === true,
  }))
}

/** Throws if this release must not touch the schema. */
export function refuseSchema(look: SchemaLook, { functions }: Shipped, { pool, schema }: SchemaAddress): void {
  if (look.serverVersion < SERVER_VERSION_MIN) {
    throw new Error(
      `effectively-once needs PostgreSQL 14 or newer; ${serverAt({ pool })} has version ${Math.floor(look.serverVersion / 10_000)}`,
    )
  }
  const { plan } = look
  if (plan.kind === 'newer') {
    throw new OnceError(
      'SCHEMA_NEWER',
      `A newer release changed schema ${schema} in ${serverAt({ pool })} with ${plan.name}, and this release cannot work with that`,
    )
  }
  if (plan.kind === 'edited') {
    throw new OnceError(
      'SCHEMA_NEWER',
      `Schema ${schema} in ${serverAt({ pool })} was migrated with another version of ${plan.name} than this release contains`,
      { hint: 'Find out which build applied it; migration files of a release must never be edited.' },
    )
  }
  if (functions?.revision === look.functions?.revision && functions?.checksum !== look.functions?.checksum) {
    throw new OnceError(
      'SCHEMA_NEWER',
      `Schema ${schema} in ${serverAt({ pool })} has other SQL functions under revision ${functions?.revision} than this release contains`,
      { hint: 'Find out which build installed them; changed functions need a higher revision.' },
    )
  }
}

/**
 * Runs `use` on a client of its own. After an error or an abort the client is destroyed, so that the pool never lends
 * out an open transaction.
 *
 * @throws {OnceError} `STORE_UNAVAILABLE` no connection, or it was lost; `REPLICA_REFUSED` a standby said so.
 */
export async function withClient<T>(
  address: SchemaAddress,
  signal: AbortSignal | undefined,
  use: (client: PgClient, closeAfterUse: () => void) => Promise<T>,
): Promise<T> {
  signal?.throwIfAborted()
  const connections = new Connections(address.pool, { limit: 1, waitersMax: 1, acquireTimeoutMs: ACQUIRE_TIMEOUT_MS })
  const client = await connections.acquire()
  const over = new AbortController()
  try {
    let spent: Error | undefined
    const closeAfterUse = () => {
      spent = new Error('the settings of the session have changed')
    }
    const result = await Promise.race([use(client, closeAfterUse), rejection(signal, over.signal)])
    connections.release(client, spent)
    return result
  } catch (error) {
    if (isOnceError(error, 'REPLICA_REFUSED')) connections.refusesWrites(client)
    connections.release(client, isError(error) ? error : new Error('aborted'))
    if (signal?.aborted === true) throw error
    const named = ['connection', 'replica', 'privilege'].includes(classify(error))
    throw named ? toOnceError(error, 'reading or changing the tables', address) : error
  } finally {
    over.abort()
  }
}

/** Rejects with the signal's reason when it aborts; forgets the signal when `over` aborts. */
function rejection(signal: AbortSignal | undefined, over: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) => {
    signal?.addEventListener('abort', () => reject(signal.reason as Error), { once: true, signal: over })
  })
}
