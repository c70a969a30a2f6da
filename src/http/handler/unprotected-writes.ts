/**
 * Unprotected writes: most applications write through a pool of their own, and a guard that protects nothing looks like one that
 * works.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'
import { mayHaveWritten } from '../../domain/operation/optional-store-methods.ts'
import { workInTransaction } from '../../domain/transaction/current-work.ts'
import type { Policy } from '../policy.ts'
import { isRefusal } from '../response/commit-decision.ts'
import { ROUTES_MAX } from '../routes/stored-names.ts'
import type { AtomicContext } from './atomic-context.ts'
import { reportBluebird } from './bluebird.ts'

const HOW_TO_JOIN =
  'make your pool with guardedPool(new pg.Pool(...)), pass it to postgres() and, with Prisma, TypeORM, Sequelize, ' +
  'Knex or MikroORM, call joinPool(library, pool); with postgres.js, use guardedSql(sql); pg-promise and Neon over ' +
  'HTTP cannot join a transaction'

const SECOND_POOL =
  'used a second pool of the same database, whose writes are not part of its transaction: ' +
  'make one guardedPool(new pg.Pool(...)) and pass it to postgres() and to your services'

const COUNTED = [401, 403, 429]

/** By the policy of a guard: the routes that have written in their transaction. */
const writers = /* @__PURE__ */ new WeakMap<object, Set<string>>()

/**
 * Reports a route whose handler has used another pool, has never written in its transaction, or writes after it. Called before
 * the commit.
 *
 * @param mayBeIdle - Called for each success without a write. True leaves it unreported.
 */
export function reportUnprotectedWrites<Tx>(
  engine: Engine<Tx>,
  policy: Pick<Policy<unknown>, 'writesNothing'>,
  route: string,
  context: Pick<AtomicContext<Tx>, 'tx' | 'usesOutbox'>,
  status: number,
  mayBeIdle: () => boolean = () => false,
): void {
  if (policy.writesNothing) return
  watchWritesAfterCommit(engine, route, status)
  const hasUsedGuardedPool = workInTransaction()?.untilIdle !== undefined
  if (hasUsedGuardedPool) reportBluebird(engine.reporter)
  const { operations } = engine.store
  if (operations.usedBeside?.(context.tx) === true) {
    const message = `${route} ${SECOND_POOL}, or run the query with outside() if this is intended`
    engine.reporter.report('pool-beside-transaction', message, route)
    return
  }
  const routes = writers.get(policy) ?? new Set()
  // An ORM sends nothing if a request sets the values that are stored already.
  if (routes.has(route)) return
  if (context.usesOutbox || mayHaveWritten(engine.store, context.tx) || (workInTransaction()?.buffer?.added ?? 0) > 0) {
    if (routes.size < ROUTES_MAX) writers.set(policy, routes.add(route))
    return
  }
  if (status >= 300 || mayBeIdle()) return
  engine.reporter.report(
    'nothing-written',
    `${route} answered ${status} and wrote nothing in its transaction. That is harmless if it had nothing to change, ` +
      `but writes elsewhere are not protected: ${operations.howToJoin ?? HOW_TO_JOIN}; or give the route writes: 'none'`,
    route,
  )
}

/** The answer does not wait for such writes, because they may be a long task that is meant to follow it. */
function watchWritesAfterCommit<Tx>(engine: Engine<Tx>, route: string, status: number): void {
  const work = workInTransaction()
  if (work === undefined) return
  work.reportLateWrite = (write) => {
    // The statement is still part of the transaction.
    if (work.open) return
    engine.reporter.report(
      'write-after-commit',
      `${route} wrote${named(write)} after it had answered ${status} and committed, so a crash loses that write and no retry makes up for it: ` +
        'await all writes before you answer (forEach does not wait), or use outside() if this is intended',
      `${route}${named(write)}`,
    )
  }
}

function named(write: string | undefined): string {
  return write === undefined ? '' : ` (${write})`
}

/** No default is right for both a count of wrong passwords and the rows of a refused sign-up, so the application has to know. */
export function reportRolledBackWrite<Tx>(engine: Engine<Tx>, route: string, tx: Tx, status: number): void {
  if (!COUNTED.includes(status)) return
  if (engine.store.operations.isUsed?.(tx) !== true && workInTransaction()?.joined?.hasChanges !== true) return
  engine.reporter.report(
    'refusal-rolled-back',
    `${route} answered ${status} after a write, which was rolled back. If it counts wrong passwords or requests, nothing is counted: ` +
      "leave the route unguarded, or let commitOn return 'unstored' for this status",
    route,
  )
}

/**
 * Called after an answer that rolls back. Branches of the handler that wait only for the database finish inside the transaction,
 * because afterwards their writes would fail.
 */
export async function awaitLateWrites(status: number): Promise<void> {
  const work = workInTransaction()
  if (work === undefined) return
  work.allowsLateReads = isRefusal(status)
  await work.untilIdle?.()
  // Everything is rolled back, so the answer need not wait for a transaction that the handler has left open.
  work.beforeEnd = undefined
}
