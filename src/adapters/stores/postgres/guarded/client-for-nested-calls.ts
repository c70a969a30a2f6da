/**
 * Client for nested calls: the connection of a call that joins the work around it, such as `kind.start`.
 *
 * After the work has used its guarded pool, a statement on `tx` could land inside the savepoint of another caller. So the call
 * then queries as the application's services do, and takes its turn.
 *
 * @module
 */

import { workInTransaction } from '../../../../domain/transaction/current-work.ts'
import { textOf } from '../connection/callback-or-promise.ts'
import type { PgClient, PgPool } from '../connection/driver-types.ts'
import { type HandledTransaction, transactionBehind } from '../transaction/user-handle.ts'
import { currentTransaction } from './current-transaction.ts'
import { poolFor } from './guarded-pool.ts'
import type { PlainPool } from './plain-pool.ts'
import { withMembers } from './pool-proxy.ts'

/** The statements before which a start has written nothing, so that it can still be postponed. */
const BEGINS_START =
  /^\/\* effectively-once:(?:operation\.lookup|job\.(?:discard_plans|transaction_id|enqueue_\w+|replace|latest)) /

/** Its statements must be sent in the async context of the work that has `tx`. */
export function joinedClient<C extends PgClient>(tx: C): C {
  const transaction = transactionBehind(tx)
  if (transaction === undefined) return tx
  const plain = transaction.pool as PlainPool & PgPool
  const query = (statement: unknown): unknown => {
    // A cursor that was opened during the call would block it, and the cursor's reader may wait for the next call.
    if (transaction.openCursors > 0 && BEGINS_START.test(textOf([statement]))) return Promise.reject(blocked())
    const on: { query(statement: never): unknown } = goesThroughPool(transaction) ? poolFor(plain, plain) : tx
    return on.query(statement as never)
  }
  // BEGIN may be yet to travel with the first statement, so the driver does not know of the transaction.
  return withMembers(tx, { query, getTransactionStatus: () => 'T' })
}

export function goesThroughPool({ pool }: HandledTransaction): boolean {
  return workInTransaction()?.untilIdle !== undefined && currentTransaction(pool as PlainPool)?.isOver === false
}

/** Has the state of a failed part, because ../operation/unwritable-transaction.ts then postpones the start. */
export function blocked(): Error {
  return Object.assign(new Error('the transaction cannot take a write now'), { severity: 'ERROR', code: '25P02' })
}
