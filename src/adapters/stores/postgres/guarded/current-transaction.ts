/**
 * Finds the current transaction for a query through a guarded pool. It comes from the async context, so the
 * application does not have to pass it along.
 *
 * @module
 */

import { type WorkInTransaction, workInTransaction } from '../../../../domain/transaction/current-work.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { processWide } from '../../../../shared/process-wide.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { transactionBehind } from '../transaction/user-handle.ts'
import type { PlainPool } from './plain-pool.ts'
import { SharedTransaction } from './shared-transaction.ts'
import { noteUse } from './unguarded-use.ts'

/** Two copies of this release must take turns on the one connection too. */
const known = /* @__PURE__ */ processWide(
  'shared transactions',
  () => new WeakMap<WorkInTransaction, SharedTransaction>(),
)

/**
 * The transaction of the calling code; it `isOver` if the code has outlived it. Undefined outside a transaction, and in
 * a transaction of another pool.
 */
export function currentTransaction(plain: PlainPool): SharedTransaction | undefined {
  const work = workInTransaction()
  if (work === undefined) return undefined
  const transaction = transactionBehind(work.tx)
  if (transaction === undefined) return undefined
  if (transaction.pool !== plain) {
    noteUse(plain)
    // The pool of another database has a store of its own, or is not guarded.
    if (plain.hasStore || !work.open) return undefined
    throw new OnceError('NOT_A_TRANSACTION', 'A guarded pool was used that is not the pool of the store', {
      hint: 'Pass the same guarded pool to postgres().',
    })
  }
  let shared = known.get(work)
  if (shared === undefined) {
    shared = new SharedTransaction(work, work.tx as PgClient, transaction)
    known.set(work, shared)
  }
  return shared
}
