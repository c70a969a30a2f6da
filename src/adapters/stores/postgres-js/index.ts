/**
 * The PostgreSQL store on the driver postgres.js, versions 3 and 4.
 *
 * Reading order: ./guarded-sql.ts (decides where a query goes), ./nested-transactions.ts (`sql.begin`), ./send-query.ts (a query becomes statements),
 * ./client.ts (sends them), ./version-3.ts and ./version-4.ts (the driver's internals).
 *
 * @module
 */

import type { Store } from '../../../contracts/store/store.ts'
import { processWide } from '../../../shared/process-wide.ts'
import { hasMethod, memberOf } from '../../../shared/unknown-values.ts'
import type { PgClient, PgPool } from '../postgres/connection/driver-types.ts'
import { type PostgresOptions, postgres } from '../postgres/index.ts'
import type { Sql, Version } from './driver-types.ts'
import { SqlWrapper } from './guarded-sql.ts'
import { version3 } from './version-3.ts'
import { version4 } from './version-4.ts'

const QUERY_METHODS = ['handler', 'handle', 'resolve', 'reject', 'cancel']
const QUERY_MEMBERS = ['strings', 'args', 'options', 'tagged', 'executed', 'active', 'cancelled']

/** The result of `postgres()` of postgres.js. */
export interface PostgresJsSql {
  readonly begin: unknown
  readonly reserve: unknown
}

/**
 * The type of `tx` in every callback: the `sql` of your driver's transactions. The ledger and `madeOrExisting` use its `query`.
 *
 * @remarks
 * It has `savepoint`, and cannot commit or roll back. `query` returns dates and floats as text, so use tagged templates for your own
 * statements. `ledger.in` and `ifNewer` take only this `tx`, not the transaction of `sql.begin`.
 */
export type PostgresJsTx<S> = (S extends { begin(mode: string, callback: (sql: infer Tx) => never): unknown }
  ? Tx
  : never) &
  Pick<PgClient, 'query'>

/**
 * Wraps your `sql`; use the result in its place, also for Drizzle. While a guarded handler, the work of `once.transaction`, a
 * consumer's handler or a transaction of a job runs, its queries work in that transaction, and `sql.begin` becomes a savepoint.
 * At all other times it is the plain `sql`.
 *
 * @remarks
 * If Drizzle makes the client for you, as in `drizzle(url)`, create it yourself instead, so that you can wrap it. A second
 * `postgres()` that you never wrapped goes unnoticed. Version 3 is refused with `transform.row` or `max_pipeline: 0`. In a guarded
 * transaction:
 *
 * - A failed query fails its `sql.begin` even if you catch the error, as in postgres.js.
 * - `sql.reserve` shares the transaction's connection.
 * - You can send other queries inside the loop of a `cursor`. A cursor over a write reads all rows first.
 * - `readable` and `writable` make other queries wait until the stream ends.
 * - `sql.batch` is atomic, but takes a round trip for each query.
 * - `sql.largeObject` and a transaction's `prepare` are refused. Run them in `outside()`.
 *
 * @throws {TypeError} `sql` is not of postgres.js 3.4 or 4, or has an option that cannot work.
 * @example
 * const sql = guardedSql(postgres(url))
 * const once = createOnce({ store: postgresJs(sql) })
 */
export function guardedSql<S extends PostgresJsSql>(sql: S): S {
  return wrapperOf(sql, 'guardedSql').root as never
}

/**
 * Stores everything in PostgreSQL, through your `sql` of postgres.js.
 *
 * @remarks
 * A relay opens one connection beyond `max` to listen for notifications. With `max` below 3 it only polls. The command line uses
 * postgres.js if your project has no `pg`, but drills and the probe need `pg`.
 *
 * The driver does not list its connections, so the store closes a silent one only if it has used it (on version 3: for a
 * transaction), or if it is being opened. With your own `socket` option, only `connect_timeout` ends an attempt to connect. After
 * failed attempts, the driver's `backoff` can delay the next one by up to 20 seconds; `backoff: 1` shortens that. If a session dies
 * while version 3 connects, the driver causes an unhandled rejection.
 *
 * @param options - Those of `postgres()` in `effectively-once/postgres`.
 * @throws {TypeError} As `guardedSql`, or an option is unknown or out of range.
 */
export function postgresJs<S extends PostgresJsSql>(sql: S, options: PostgresOptions = {}): Store<PostgresJsTx<S>> {
  return postgres(wrapperOf(sql, 'postgresJs').pool, options) as never
}

/** Your `sql` for the functions of this package that take a pool, such as `createLedger`. It is guarded. */
export function poolOf(sql: PostgresJsSql): PgPool & Pick<PgClient, 'query'> {
  return wrapperOf(sql, 'poolOf').pool
}

/** By the plain and by the guarded `sql`. */
const wrappers = /* @__PURE__ */ processWide('guards of postgres.js', () => new WeakMap<object, SqlWrapper>())

function wrapperOf(given: object, call: string): SqlWrapper {
  const wrapper = wrappers.get(given) ?? new SqlWrapper(given as Sql, versionOf(given, call))
  wrappers.set(wrapper.sql, wrapper).set(wrapper.root, wrapper)
  return wrapper
}

/**
 * Detects the version of a `sql` by its members, and refuses one that cannot work.
 *
 * @param call - The public function, for the error.
 */
function versionOf(given: unknown, call: string): Version {
  const isRoot = ['unsafe', 'begin', 'reserve', 'end'].every((name) => hasMethod(given, name))
  if (typeof given !== 'function' || !isRoot) {
    throw new TypeError(
      `${call}() takes the sql that postgres() of postgres.js 3.4 or 4 returns. It does not take a transaction, a database ` +
        'of Drizzle, pg-promise or Neon over HTTP',
    )
  }
  const sql = given as Sql
  // A query is lazy, so this one is never sent.
  const query = memberOf(sql, 'options', 'transform', 'row') === undefined ? {} : sql.unsafe('')
  if (QUERY_METHODS.every((name) => hasMethod(query, name)) && QUERY_MEMBERS.every((name) => name in query)) {
    if ('canceller' in query && 'signature' in query) return checked3(sql, call)
    const isFour = hasMethod(query, 'build') && hasMethod(query, 'watch') && 'built' in query && 'connection' in query
    if (isFour && hasMethod(sql, 'batch')) return version4
  }
  throw new TypeError(
    `${call}() does not recognise the internals of this driver, so it cannot protect its writes. Use postgres.js 3.4 or 4.3`,
  )
}

function checked3(sql: Sql, call: string): Version {
  const { options } = sql
  const refused = (option: string, reason: string) =>
    new TypeError(`${call}() cannot work with ${option} on postgres.js 3, ${reason}. Remove it, or use postgres.js 4`)
  if (options.transform.row.from !== undefined) throw refused('transform.row', 'which applies it to our rows too')
  if (!(options.max_pipeline >= 1)) throw refused('max_pipeline: 0', 'which then cannot keep a connection')
  return version3
}
