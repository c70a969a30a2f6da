/**
 * Guarded pool: the application's own pool, whose queries belong to the transaction of the work that runs.
 *
 * Reading order: ./current-transaction.ts (finds the transaction), ./lent-client.ts (the client that the application gets),
 * ./shared-transaction.ts (savepoints), ./connection-mutex.ts (the order on the one connection), ./settings-swap-and-cleanup.ts (settings),
 * ./deferred-constraints.ts (deferred triggers), ./late-queries.ts (queries after the work).
 *
 * @module
 */

import { RELEASE } from '../../../../shared/process-wide.ts'
import { answered, textOf } from '../connection/callback-or-promise.ts'
import type { PgPool } from '../connection/driver-types.ts'
import { currentTransaction } from './current-transaction.ts'
import { sendLate, watchedClient } from './late-queries.ts'
import { lentClient } from './lent-client.ts'
import { announcedToPrisma, type LibraryExpectations } from './library-expectations.ts'
import { type PlainPool, plainPool } from './plain-pool.ts'
import { inOwnContext, releaseOf, withMembers } from './pool-proxy.ts'
import { catalogOf } from './triggers-and-setters-lookup.ts'
import { earlyClient } from './unguarded-use.ts'

/** How a store finds the pool inside, also that of another copy of this release. */
const INSIDE = Symbol.for(`${RELEASE} guarded pool`)

/**
 * Wraps your pool; use the result in its place. While a guarded handler, the work of `once.transaction`, a consumer's
 * handler or a transaction of a job runs, its queries work in that transaction, and your BEGIN, COMMIT and ROLLBACK
 * become savepoints. At all other times it is the plain pool. Pass the same pool to `postgres()`.
 *
 * @remarks
 * A write through the unwrapped pool fails with NOT_A_TRANSACTION until the handler has responded. So does a write through a client
 * that middleware has taken before the guard. The work then fails, even if it catches the error. If a statement's text does not show whether it writes, as in `select place_order()`,
 * it runs in a transaction that is rolled back if it has changed a table. That costs three more round trips. A cursor or stream is
 * judged only by its text. For this check the pool's `connect` and `query` are wrapped, unless a mock or a wrapper has replaced
 * them.
 *
 * A session store that is mounted before the guard can use either pool. If the handler itself saves the session, as `req.login` of
 * Passport does, the store needs the guarded pool. The session then commits or rolls back with the request, as it does on Fastify
 * and if the store is mounted after the guard. On Express the middleware saves the session after the commit, and not at all after
 * the 5xx of a request with a key. It is saved after a 4xx.
 *
 * The guard holds an error response until the handler stops sending queries, up to `timeoutMs`, and rolls those queries back. If no
 * code catches the error of a later query, it becomes the warning `call-not-awaited`, and the process continues. For that, the first
 * such error wraps `process.emit`.
 *
 * The warnings about unprotected writes judge a statement by its text. An `update` of no row counts as a write, and so does a
 * `select` of any function but the common built-in ones. If the handler also writes in its transaction, they miss a pool that was
 * passed to neither `postgres()` nor `guardedPool()`, and a queue, a timer or an open transaction from before the request.
 *
 * @throws {TypeError} `pool` is not a `pg.Pool`.
 * @example
 * const pool = guardedPool(new pg.Pool({ connectionString }))
 * const once = createOnce({ store: postgres(pool) })
 */
export function guardedPool<P extends PgPool>(pool: P): P {
  if (typeof pool?.connect !== 'function' || 'escapeIdentifier' in pool) {
    throw new TypeError(`guardedPool() takes a pg.Pool${forOtherDriver(pool)}`)
  }
  return INSIDE in pool ? pool : poolFor(pool, plainPool(pool))
}

/** The `sql` of postgres.js is a function. */
export function forOtherDriver(pool: unknown): string {
  return typeof pool === 'function' ? '. For postgres.js, use effectively-once/postgres-js' : ''
}

/** `pool` with a `connect` and a `query` that work in the current transaction. */
export function poolFor<P extends PgPool>(pool: P, plain: PlainPool, expectations?: LibraryExpectations): P {
  const catalog = catalogOf(plain)
  const connect = (...args: unknown[]): unknown => {
    const current = currentTransaction(plain)
    if (current === undefined) return earlyClient(plain, args, () => plain.connect())
    const late = async () => watchedClient(current.work, await plain.connect())
    const connecting = current.isOver
      ? current.late(late)
      : announcedToPrisma(lentClient(current, plain, expectations), pool)
    return answered(args, () => Promise.resolve(connecting), releaseOf)
  }
  const query = (...args: unknown[]): unknown => {
    const current = currentTransaction(plain)
    if (current === undefined) {
      catalog.note(textOf(args))
      return plain.query(...args.map(inOwnContext))
    }
    // The rest of a transaction that `pool.query` has begun must not commit without its first half.
    const hasBegun = expectations === undefined && current.poolClient?.isInTransaction() === true
    if (current.isOver && !hasBegun)
      return answered(args, (own) => current.late(() => sendLate(current.work, plain, own)))
    if (expectations !== undefined) return lentClient(current, plain, expectations, 'query').query(...args)
    // BEGIN through `pool.query` only works if the pool reuses one client, so this pool does.
    current.poolClient ??= lentClient(current, plain, undefined, 'query')
    return current.poolClient.query(...args)
  }
  return withMembers(pool, { connect, query, [INSIDE]: plain })
}

/** Undefined if `pool` is not a guarded pool. */
export function poolInside(pool: unknown): PlainPool | undefined {
  return typeof pool === 'object' && pool !== null ? (Reflect.get(pool, INSIDE) as PlainPool | undefined) : undefined
}

/** The pool for a store: its queries belong to no work, whether `pool` is guarded or not. */
export function storePool<P extends PgPool>(pool: P): P {
  const plain = (poolInside(pool) as (P & PlainPool) | undefined) ?? plainPool(pool)
  plain.hasStore = true
  return plain
}
