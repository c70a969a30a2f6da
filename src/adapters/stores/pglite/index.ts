/**
 * PostgreSQL inside the process, for a first route, unit tests and examples.
 *
 * @module
 */

import { resolve } from 'node:path'
import { isBuild } from '../../../shared/next-build.ts'
import { booleanOption, integerOption, refuseUnknownOptions } from '../../../shared/options.ts'
import { folderOf } from './data-location.ts'
import { type OpenDatabase, openFolder, openInMemory } from './database.ts'
import type { PgliteInstance, PglitePool, PgModule } from './driver-types.ts'
import { Connection } from './in-process-socket.ts'
import { installed, installedPglite } from './installed-packages.ts'
import { Session } from './session.ts'
import { refuseUnfit } from './versions.ts'

export type {
  PgliteInstance,
  PglitePool,
  PooledClient,
  PooledResult,
  PooledStatement,
  Queryable,
} from './driver-types.ts'

export interface PgliteOptions {
  /** Do not print where the data is stored. Default false. */
  readonly quiet?: boolean | undefined
  /** Largest number of clients. Default 10, as in `pg`. */
  readonly max?: number | undefined
  /** As in `pg`: send statements without waiting for the results of earlier ones. Default false. */
  readonly pipeline?: boolean | undefined
  /** How long a statement waits for other transactions, or for a folder in use, milliseconds. Default 5_000; 100 to 600_000. */
  readonly waitMs?: number | undefined
}

/**
 * Creates a `pg.Pool` on PGlite, which is PostgreSQL compiled to WebAssembly. It runs in this process, so you need no
 * server. Use it for development and tests. In production, use `new pg.Pool({ connectionString })` instead.
 *
 * The database starts with the first statement. Committed data survives the end of the process, also after SIGKILL, but
 * not a power failure, because PGlite does not wait for the disk. Only one process at a time can use a folder.
 * Transactions run one after the other, and all clients share one session, with its settings and advisory locks.
 *
 * @remarks
 * `SET`, `UNLISTEN` and temporary tables affect every client, so use `SET LOCAL`. A read on the plain pool inside a transaction
 * fails after `waitMs`.
 *
 * A second process waits up to `waitMs` for the folder, so file watchers can restart your program. Containers that share a
 * volume need the program `flock`; without it, a killed container leaves a lock that you have to delete. The folder of your own
 * PGlite is not locked. A folder of another major version of PostgreSQL cannot be opened, and is left unchanged.
 *
 * While your program is stopped, the commands open the folder with `DATABASE_URL=pglite:./data`.
 *
 * @param where - Folder for the data, also as `file://`, created if it is missing; or a PGlite of your own, which you
 *   close yourself; or nothing or `memory://` for a database in memory.
 * @throws {TypeError} An unknown option or kind of URL, or a value out of range.
 * @throws {Error} `pg` or `@electric-sql/pglite` is not installed, or PGlite's version does not fit.
 * @example
 * const pool = pglite('./data')
 * const once = createOnce({ store: postgres(pool) })
 */
export function pglite<P extends PglitePool = PglitePool>(
  where?: string | PgliteInstance,
  options: PgliteOptions = {},
): P {
  refuseUnknownOptions('pglite', options, ['quiet', 'max', 'pipeline', 'waitMs'])
  const quiet = booleanOption('quiet', options.quiet, false)
  const max = integerOption('max', options.max, { min: 1, max: 10_000, default: 10 })
  const pipeline = booleanOption('pipeline', options.pipeline, false)
  const waitMs = integerOption('waitMs', options.waitMs, { min: 100, max: 600_000, default: 5_000 })
  // The workers of a build would compete for the folder.
  if (isBuild() && typeof where === 'string') where = undefined
  const { Pool } = installed<PgModule>('pg').exports
  const { open, folder } = opener(where, waitMs)
  const name = named(folder)

  let opening: Promise<OpenDatabase> | undefined
  let isNamed = quiet
  const session = async (): Promise<Session> => {
    if (!isNamed) process.stderr.write(`effectively-once uses ${name}. For development and tests.\n`)
    isNamed = true
    opening ??= open().catch((error: unknown) => {
      // The next statement tries again: the folder may be free or repaired by then.
      opening = undefined
      throw error
    })
    return Session.of((await opening).db)
  }
  const pool = new Pool({
    max,
    pipeline,
    // Nothing of the environment (PGHOST, PGSSLMODE) matters here.
    embedded: name,
    user: 'postgres',
    database: 'postgres',
    ssl: false,
    stream: () => new Connection(session, waitMs),
    // A connection costs nothing, and no idle one keeps the process alive.
    idleTimeoutMillis: 0,
    allowExitOnIdle: true,
  })
  // A refused or cut connection emits `error`, which would crash an application without a listener.
  pool.on('error', () => {})
  pool.on('connect', (client: PglitePool) => client.on('error', () => {}))
  const end = pool.end.bind(pool)
  pool.end = async () => {
    await end()
    const database = await opening?.catch(() => undefined)
    await database?.close()
  }
  return pool as P
}

function opener(
  where: string | PgliteInstance | undefined,
  waitMs: number,
): { readonly open: () => Promise<OpenDatabase>; readonly folder: string | undefined } {
  if (typeof where === 'object' && where !== null && 'waitReady' in where) {
    refuseUnfit(where)
    const folder = where.dataDir?.startsWith('memory://') ? undefined : where.dataDir?.replace(/^file:\/\//u, '')
    return { open: async () => ({ db: where, close: async () => {} }), folder }
  }
  const folder = where === undefined ? undefined : folderOf(where)
  const { module, version } = installedPglite()
  const open = async () =>
    folder === undefined ? openInMemory(module) : await openFolder(module, folder, waitMs, version)
  return { open, folder }
}

/** The location of the data, for messages. */
function named(folder: string | undefined): string {
  if (folder === undefined) return 'an embedded database in memory, which ends with the process'
  return `the embedded database in ${resolve(folder)}`
}
