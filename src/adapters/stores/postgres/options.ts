/**
 * Options of `postgres`. Two defaults follow the options of the pool.
 *
 * @module
 */

import { environmentName } from '../../../shared/environment-name.ts'
import { SCHEMA_DEFAULT, schemaName } from '../../../shared/identifier.ts'
import { boolean, integer, OptionTable } from '../../../shared/option-table.ts'

export interface PostgresOptions {
  /** Schema of the tables: lower-case letters, digits and `_`. Default `effectively_once`. */
  readonly schema?: string | undefined
  /**
   * Transactions that this package runs at the same time. Leave a connection for other queries of the application. The default
   * falls by one while a connection listens for events, and by one while another renews leases.
   * Default 9, or one less than the pool's `max` if that is set; 1 to 10_000.
   *
   * @remarks
   * Listening and renewing never lower the default below two. So a pool of three or four may have no spare connection, and a query in
   * `outside()` can wait half a second. Without a relay, workers listen for notifications only if the pool has at least five
   * connections.
   *
   * Several stores on one pool share one limit, unless you set this option, or give them different values of `acquireTimeoutMs`.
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
   *
   * @remarks
   * Until the store has noticed such a pooler, a request without a key, or with `gate: 'first-statement'`, can get a 503. Supavisor
   * allows 100 prepared statements for each connection, so pass false if you give `once.statement` dozens of different SQL texts. Your
   * own prepared statements need PgBouncer 1.21 with `max_prepared_statements`, or an equivalent.
   */
  readonly preparedStatements?: boolean | undefined
  /**
   * The environment of this process, for example `production`. The database remembers the first name. Relays, consumers,
   * workers and schedules of another environment refuse to use that database, so a copy does not continue the work of its
   * original.
   *
   * @remarks
   * With another name, `once.check()` and the start of a background part fail with WRONG_ENVIRONMENT. Parts that are already running
   * take no further work; this check costs one statement for each poll.
   */
  readonly environment?: string | undefined
}

const ACQUIRE_TIMEOUT_MS = 5_000
const POOL_MAX_UNKNOWN = 10

export function postgresOptions(pool: object): OptionTable<PostgresOptions, 'environment'> {
  return new OptionTable(() => ({
    schema: { default: SCHEMA_DEFAULT, check: schemaName },
    transactionsMax: integer(1, 10_000, Math.max(1, poolMax(pool) - 1)),
    acquireTimeoutMs: integer(1, 60_000, poolWaitLimitMs(pool)),
    answerTimeoutMs: integer(100, 300_000, 10_000),
    preparedStatements: boolean(true),
    environment: { default: undefined, check: environmentName },
  }))
}

export function poolMax(pool: object): number {
  const max = poolOption(pool, 'max')
  return typeof max === 'number' ? max : POOL_MAX_UNKNOWN
}

/** The pool's own time limit for getting a connection also applies to our queue for the pool. */
function poolWaitLimitMs(pool: object): number {
  const waitLimitMs = poolOption(pool, 'connectionTimeoutMillis')
  const isSet = typeof waitLimitMs === 'number' && Number.isFinite(waitLimitMs) && waitLimitMs >= 1
  return isSet ? Math.min(ACQUIRE_TIMEOUT_MS, Math.ceil(waitLimitMs)) : ACQUIRE_TIMEOUT_MS
}

export function poolOption(pool: object, name: string): unknown {
  const configured: unknown = 'options' in pool ? pool.options : undefined
  return typeof configured === 'object' && configured !== null ? (Reflect.get(configured, name) as unknown) : undefined
}
