/**
 * Joined client: the connection of a call that joins the work around it, such as `kind.start`.
 *
 * After the work has used its guarded pool, a statement on `tx` could land inside the savepoint of another caller. So the call
 * then queries as the application's services do, and takes its turn.
 *
 * @module
 */

import { workInTransaction } from '../../../../domain/transaction/running.ts'
import type { PgClient, PgPool } from '../connection/handle.ts'
import { transactionBehind } from '../transaction/user-handle.ts'
import { currentTransaction } from './current.ts'
import { poolFor } from './guarded-pool.ts'
import type { PlainPool } from './plain-pool.ts'
import { withMembers } from './with-members.ts'

/** Its statements must be sent in the async context of the work that has `tx`. */
export function joinedClient<C extends PgClient>(tx: C): C {
  const plain = transactionBehind(tx)?.pool as (PlainPool & PgPool) | undefined
  if (plain === undefined) return tx
  const query = (statement: unknown): unknown => {
    const isShared = workInTransaction()?.untilIdle !== undefined && currentTransaction(plain)?.isOver === false
    const on: { query(statement: never): unknown } = isShared ? poolFor(plain, plain) : tx
    return on.query(statement as never)
  }
  // BEGIN may be yet to travel with the first statement, so the driver does not know of the transaction.
  return withMembers(tx, { query, getTransactionStatus: () => 'T' })
}
