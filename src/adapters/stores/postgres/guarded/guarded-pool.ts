/**
 * Guarded pool: the application's own pool, whose queries belong to the transaction of the work that runs.
 *
 * Reading order: ./current.ts (which transaction is current), ./lent-client.ts (what the application takes for a client),
 * ./shared-transaction.ts (savepoints), ./turns.ts (who may use the one connection now), ./late.ts (after the work).
 *
 * @module
 */

import { AsyncResource } from 'node:async_hooks'
import { currentWork, outsideTransaction, withoutWork } from '../../../../domain/operation/running.ts'
import { processWide, RELEASE } from '../../../../shared/process-wide.ts'
import type { PgClient, PgPool } from '../connection/handle.ts'
import { watchPool } from './beside.ts'
import type { Borrower } from './borrower.ts'
import { answered } from './call.ts'
import { currentTransaction } from './current.ts'
import { lentClient } from './lent-client.ts'
import { withMembers } from './with-members.ts'

/** The pool as it was given: for the store, and for all that belongs to no transaction. */
export interface PlainPool {
  connect(...args: readonly unknown[]): Promise<PgClient>
  query(...args: readonly unknown[]): Promise<unknown>
  /** Whether a store works with it. */
  hasStore: boolean
}

/** How a store finds the pool inside, also that of another copy of this release. */
const INSIDE = Symbol.for(`${RELEASE} guarded pool`)

/** One for each pool, so that a store and a guarded pool on the same `pg.Pool` recognise each other. */
const plainPools = /* @__PURE__ */ processWide('plain pools', () => new WeakMap<object, PlainPool>())

/**
 * Your own pool, for the place where the pool was. While a guarded handler, the work of `once.transaction`, a consumer's
 * handler or a transaction of a job runs, its queries work in that transaction, and your BEGIN, COMMIT and ROLLBACK become
 * savepoints. At all other times it is the plain pool. Pass the same pool to `postgres()`.
 *
 * @throws {TypeError} `pool` is not a `pg.Pool`.
 * @example
 * const pool = guardedPool(new pg.Pool({ connectionString }))
 * const once = createOnce({ store: postgres(pool) })
 */
export function guardedPool<P extends PgPool>(pool: P): P {
  if (typeof pool?.connect !== 'function' || 'escapeIdentifier' in pool) {
    throw new TypeError('guardedPool() takes a pg.Pool')
  }
  return INSIDE in pool ? pool : poolFor(pool, plainPool(pool))
}

/** `pool` with a `connect` and a `query` that work in the current transaction. */
export function poolFor<P extends PgPool>(pool: P, plain: PlainPool, borrower?: Borrower): P {
  const connect = (...args: unknown[]): unknown => {
    const current = currentTransaction(plain)
    if (current === undefined) return plain.connect(...args.map(inOwnContext))
    const lend = () => lentClient(current, plain, borrower)
    const late = async () => (current.reportsWrites ? lend() : await plain.connect())
    const connecting = current.isOver ? current.late(late) : lend()
    return answered(args, () => Promise.resolve(connecting), releaseOf)
  }
  const query = (...args: unknown[]): unknown => {
    const current = currentTransaction(plain)
    if (current === undefined) return plain.query(...args.map(inOwnContext))
    // The rest of a transaction that `pool.query` has begun must not commit without its first half.
    const hasBegun = borrower === undefined && current.poolClient?.isInTransaction() === true
    if (current.isOver && !hasBegun) {
      const send = (own: readonly unknown[]) => {
        current.note(own)
        return plain.query(...own)
      }
      return answered(args, (own) => current.late(() => send(own)))
    }
    if (borrower !== undefined) return lentClient(current, plain, borrower).query(...args)
    // BEGIN by `pool.query` goes well while the pool gives the same client again; here it does.
    current.poolClient ??= lentClient(current, plain)
    return current.poolClient.query(...args)
  }
  return withMembers(pool, { connect, query, [INSIDE]: plain })
}

/** An exhausted pool calls back in the context of the code that releases a client, which may be another request. */
function inOwnContext(arg: unknown): unknown {
  return typeof arg === 'function' ? AsyncResource.bind(arg as () => void) : arg
}

/** As the third argument of a callback of `connect`. */
function releaseOf(client: PgClient): unknown {
  return (error?: Error | boolean) => client.release(error)
}

/**
 * Runs `work` outside of the transaction: its queries through a guarded pool commit by themselves. For what must stay when the
 * request fails, such as an entry in a log, and for `LISTEN`.
 *
 * @example
 * const pool = guardedPool(new pg.Pool({ connectionString }))
 * await outside(() => pool.query('insert into failed_logins (email) values ($1)', [email]))
 */
export function outside<T>(work: () => PromiseLike<T>): Promise<T>
export function outside<T>(work: () => T): T
export function outside(work: () => unknown): unknown {
  return outsideTransaction(() => {
    const result = work()
    // A query of Prisma, Knex or Drizzle starts when it is awaited, and the caller awaits it inside the transaction.
    return typeof (result as Partial<PromiseLike<unknown>> | undefined)?.then === 'function'
      ? Promise.resolve(result)
      : result
  })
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

/**
 * Connections are opened in the context of no work: the driver calls back in the context in which a connection was opened, so
 * a callback of one request would otherwise run in the transaction of another.
 */
function plainPool<P extends PgPool>(pool: P): P & PlainPool {
  const known = plainPools.get(pool)
  if (known !== undefined) return known as P & PlainPool
  const call =
    (name: 'connect' | 'query') =>
    (...args: unknown[]): unknown => {
      const method = Reflect.get(pool, name) as (...args: unknown[]) => unknown
      if (currentWork() === undefined) return Reflect.apply(method, pool, args)
      const own = args.map(inOwnContext)
      return withoutWork(() => Reflect.apply(method, pool, own))
    }
  const plain = withMembers(pool, { connect: call('connect'), query: call('query'), hasStore: false }) as P & PlainPool
  plainPools.set(pool, plain)
  watchPool(pool, plain)
  return plain
}
