/**
 * Database: the one that `--database` or DATABASE_URL names, through the driver that the user's project has. `pglite:./data` names
 * the embedded database of a folder.
 *
 * @module
 */

import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, resolve } from 'node:path'
import { pathToFileURL } from 'node:url'
import { looksLikeUrl, serverAt, URL_FORM } from '../../src/adapters/stores/postgres/connection/database-address.ts'
import { SILENT_SERVER } from '../../src/adapters/stores/postgres/connection/diagnosis.ts'
import type { PgPool } from '../../src/adapters/stores/postgres/connection/driver-types.ts'
import type { PostgresJsSql } from '../../src/adapters/stores/postgres-js/index.ts'
import type { Store } from '../../src/contracts/store/store.ts'
import { WARN_AFTER_MS, Watchdog } from '../../src/shared/watchdog/slow-work-watchdog.ts'
import { type CliIo, UsageError } from './io.ts'
import { isMongoAddress, lackedByMongo, MONGODB_FORM, withMongo } from './mongodb.ts'

interface DatabaseFlags {
  readonly database?: string
  readonly schema?: string
}

interface EndingPool extends PgPool {
  end(): Promise<void>
}

interface ServerPool extends EndingPool {
  readonly totalCount: number
  on(event: 'error' | 'connect', listener: () => void): unknown
}

interface PgModule {
  readonly Pool: new (options: Readonly<Record<string, unknown>>) => ServerPool
}

type PostgresJsModule = (url: string, options: object) => PostgresJsSql & { end(options: object): Promise<void> }

const CONNECT_MS = 10_000
const EMBEDDED = 'pglite:'

export function addressOf(flags: DatabaseFlags, io: CliIo): string {
  // A shell keeps the CR of an .env file from Windows.
  return flags.database ?? io.env['DATABASE_URL']?.trim() ?? ''
}

/** Runs `use` with a store on a small pool, or on a client of MongoDB, and closes it. */
export async function withStore<T>(
  flags: DatabaseFlags,
  io: CliIo,
  use: (store: Store<unknown>) => Promise<T>,
  connections = 1,
): Promise<T> {
  const { database, schema } = flags
  const address = addressOf(flags, io)
  const source = database === undefined ? 'DATABASE_URL' : '--database'
  if (address === '') {
    throw new UsageError(
      `No database: set ${source} to ${URL_FORM} or ${MONGODB_FORM}, or export \`once\` from effectively-once.config.mjs (or .js, .ts) in this folder. The command reads no .env file`,
    )
  }
  if (isMongoAddress(address)) {
    if (schema !== undefined) throw lackedByMongo('--schema', 'The address names the database')
    return await withMongo(address, source, io, use)
  }
  const { postgres } = await import('../../src/adapters/stores/postgres/index.ts')
  const pool = address.startsWith(EMBEDDED)
    ? await embedded(resolve(io.cwd, address.slice(EMBEDDED.length)), source)
    : await served(address, source, io, connections)
  try {
    return await use(postgres(pool, { schema }) as Store<unknown>)
  } finally {
    await pool.end()
  }
}

async function served(connectionString: string, source: string, io: CliIo, max: number): Promise<EndingPool> {
  // The driver would take any other text for a database on the host `base`.
  if (!looksLikeUrl(connectionString)) {
    throw new UsageError(
      `${source} is not a URL. Write it as ${URL_FORM}, ${MONGODB_FORM} or ${EMBEDDED}FOLDER, with no quotes in the value`,
    )
  }
  const pg = await driverOf<PgModule>('pg', io.cwd)
  if (pg === undefined) return await onPostgresJs(connectionString, io.cwd, max)
  const pool = new pg.Pool({
    connectionString,
    max,
    connectionTimeoutMillis: CONNECT_MS,
    application_name: 'effectively-once',
  })
  pool.on('error', () => {})
  const watch = new Watchdog(WARN_AFTER_MS, () => {
    if (pool.totalCount > 0) io.err(`Still waiting for ${serverAt({ pool })}. ${SILENT_SERVER}`)
  })
  pool.on('connect', () => watch.end())
  return pool
}

/** A command never creates a database, because the folder name may be a typo. */
async function embedded(folder: string, source: string): Promise<EndingPool> {
  if (!existsSync(join(folder, 'PG_VERSION')))
    throw new UsageError(`${folder} has no embedded database in it. Correct the folder in ${source}`)
  const { pglite } = await import('../../src/adapters/stores/pglite/index.ts')
  return pglite(folder, { quiet: true })
}

async function onPostgresJs(url: string, cwd: string, max: number): Promise<EndingPool> {
  const postgres = await driverOf<PostgresJsModule>('postgres', cwd)
  if (postgres === undefined)
    throw new UsageError(`Neither pg nor postgres is installed in ${cwd}. Run: npm install pg`)
  const { poolOf } = await import('../../src/adapters/stores/postgres-js/index.ts')
  const connection = { application_name: 'effectively-once' }
  // The driver would print notices to the command's output.
  const sql = postgres(url, { max, connect_timeout: CONNECT_MS / 1_000, connection, onnotice: () => {} })
  return Object.assign(poolOf(sql), { end: () => sql.end({ timeout: 0 }) })
}

async function driverOf<Module>(name: string, cwd: string): Promise<Module | undefined> {
  let path: string
  try {
    path = createRequire(join(cwd, 'package.json')).resolve(name)
  } catch {
    return undefined
  }
  return ((await import(pathToFileURL(path).href)) as { readonly default: Module }).default
}
