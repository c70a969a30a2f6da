/**
 * The door `effectively-once/postgres`: the store on the PostgreSQL pool that the application already has.
 *
 * @module
 */

import type { Store } from '../../../contracts/store/store.ts'
import { quoted, SCHEMA_DEFAULT, schemaName } from '../../../shared/identifier.ts'
import { booleanOption, integerOption, refuseUnknownOptions } from '../../../shared/options.ts'
import { Connections, watch } from './connection/connections.ts'
import type { ClientOf, PgClient, PgPool } from './connection/handle.ts'
import { type PostgresSettings } from './connection/settings.ts'
import { storePool } from './guarded/guarded-pool.ts'
import { PostgresInbox } from './inbox/store.ts'
import { PostgresProgress } from './job/progress.ts'
import { PostgresJobs } from './job/store.ts'
import { PostgresReferences } from './operation/references.ts'
import { PostgresRoutes } from './operation/routes.ts'
import { PostgresOperations } from './operation/store.ts'
import { PostgresOutbox } from './outbox/store.ts'
import { migrate } from './schema/migrate.ts'
import { checkSchema } from './schema/schema.ts'

export type { ClientOf, PgClient, PgPool, PgResult, PgStatement } from './connection/handle.ts'
export { guardedPool, outside } from './guarded/guarded-pool.ts'
export { joinPool } from './libraries/join-pool.ts'
export {
  type MadeOrExisting,
  type MadeOrExistingOptions,
  madeOrExisting,
  uniqueViolation,
} from './operation/existing.ts'
export type { PostgresMigrateOptions } from './schema/migrate.ts'

export interface PostgresOptions {
  /** Schema of the tables: lower-case letters, digits and `_`. Default `effectively_once`. */
  readonly schema?: string | undefined
  /**
   * Transactions that this package runs at the same time. Default: one less than the pool's `max`, so that a connection is
   * left for other queries of the application; 9 if the pool has no `max`.
   */
  readonly transactionsMax?: number | undefined
  /**
   * How long a call waits for a connection before it fails with TOO_BUSY, milliseconds; 1 to 60_000. Default 5_000, or the
   * pool's `connectionTimeoutMillis` if that is shorter.
   */
  readonly acquireTimeoutMs?: number | undefined
  /** How long to wait for the result of a statement of this package, milliseconds. Default 10_000; 100 to 300_000. */
  readonly answerTimeoutMs?: number | undefined
  /**
   * Use named prepared statements. They are switched off automatically if a connection pooler does not support them.
   * Default true.
   */
  readonly preparedStatements?: boolean | undefined
}

const WAITERS_MAX = 10_000
const ACQUIRE_TIMEOUT_MS = 5_000
const POOL_MAX_UNKNOWN = 10

/**
 * Stores everything in PostgreSQL, through your `pg.Pool`. Create the pool with `pipeline: true` for full speed; it also works
 * without.
 *
 * @throws {TypeError} `pool` is not a `pg.Pool`, or an option is unknown or out of range.
 * @example
 * const store = postgres(new pg.Pool({ connectionString, pipeline: true }))
 */
export function postgres<P extends PgPool>(pool: P, options: PostgresOptions = {}): Store<ClientOf<P>> {
  // A pg.Client has connect too, and is one connection for everybody.
  if (typeof pool?.connect !== 'function' || 'escapeIdentifier' in pool) {
    throw new TypeError('postgres() takes a pg.Pool')
  }
  return storeOn(storePool(pool), options)
}

function storeOn<P extends PgPool>(pool: P, options: PostgresOptions): Store<ClientOf<P>> {
  refuseUnknownOptions('postgres', options, [
    'schema',
    'transactionsMax',
    'acquireTimeoutMs',
    'answerTimeoutMs',
    'preparedStatements',
  ])
  if (poolOption(pool, 'binary') === true) {
    throw new TypeError('postgres() takes a pool without binary: true, with which the driver misreads bytes and ids')
  }
  const schema = schemaName('schema', options.schema === undefined ? SCHEMA_DEFAULT : options.schema)
  const settings: PostgresSettings = {
    schema: quoted(schema),
    pool,
    answerTimeoutMs: integerOption('answerTimeoutMs', options.answerTimeoutMs, {
      min: 100,
      max: 300_000,
      default: 10_000,
    }),
    prepare: booleanOption('preparedStatements', options.preparedStatements, true),
  }
  keepProcessAlive(pool)
  const connections = new Connections<ClientOf<P> & PgClient>(pool, {
    limit: integerOption('transactionsMax', options.transactionsMax, {
      min: 1,
      max: 10_000,
      default: Math.max(1, poolMax(pool) - 1),
    }),
    acquireTimeoutMs: integerOption('acquireTimeoutMs', options.acquireTimeoutMs, {
      min: 1,
      max: 60_000,
      default: poolPatienceMs(pool),
    }),
    waitersMax: WAITERS_MAX,
  })
  const store: Store<ClientOf<P> & PgClient> = {
    name: 'postgres',
    operations: new PostgresOperations(connections, settings),
    outbox: new PostgresOutbox(pool, settings),
    inbox: new PostgresInbox(connections, settings),
    jobs: new PostgresJobs(pool, poolMax(pool), connections, settings),
    progress: new PostgresProgress(connections, settings),
    references: new PostgresReferences(connections, settings),
    routes: new PostgresRoutes(connections, settings),
    migrate: async (migrateOptions = {}) => {
      // Before they are spread, which would drop a signal given in their place.
      refuseUnknownOptions('migrate', migrateOptions, ['dryRun', 'signal', 'lockTimeoutMs', 'waitMs'])
      return await migrate(pool, { ...migrateOptions, schema })
    },
    check: () => checkSchema(pool, { schema }),
  }
  // Each client of a PgPool is a PgClient; the driver's own type alone is easier to read in an editor.
  return store
}

function poolMax(pool: PgPool): number {
  const max = poolOption(pool, 'max')
  return typeof max === 'number' ? max : POOL_MAX_UNKNOWN
}

/** Who has told the pool how long to wait for a connection means the wait in front of it too. */
function poolPatienceMs(pool: PgPool): number {
  const patienceMs = poolOption(pool, 'connectionTimeoutMillis')
  const told = typeof patienceMs === 'number' && Number.isFinite(patienceMs) && patienceMs >= 1
  return told ? Math.min(ACQUIRE_TIMEOUT_MS, Math.ceil(patienceMs)) : ACQUIRE_TIMEOUT_MS
}

function poolOption(pool: PgPool, name: string): unknown {
  const configured: unknown = 'options' in pool ? pool.options : undefined
  return typeof configured === 'object' && configured !== null ? (Reflect.get(configured, name) as unknown) : undefined
}

/** A pool may be given to many stores: one for each tenant's schema, or for each request. */
const listenedTo = new WeakSet<PgPool>()

/**
 * An idle connection that the server drops makes the pool emit `error`, and an `error` nobody listens to ends the
 * process. The pool replaces the connection by itself, so there is nothing to do but to listen.
 */
function keepProcessAlive(pool: PgPool): void {
  if (!('on' in pool) || typeof pool.on !== 'function' || listenedTo.has(pool)) return
  listenedTo.add(pool)
  pool.on('error', () => {})
  pool.on('connect', watch)
}
