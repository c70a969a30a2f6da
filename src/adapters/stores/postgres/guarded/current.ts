/**
 * Current: in which transaction a query through a guarded pool belongs. The async context decides, so it is known wherever
 * the application calls from.
 *
 * @module
 */

import { type WorkInTransaction, workInTransaction } from '../../../../domain/operation/running.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { processWide } from '../../../../shared/process-wide.ts'
import type { PgClient } from '../connection/handle.ts'
import { transactionBehind } from '../transaction/user-handle.ts'
import { noteUse } from './beside.ts'
import type { PlainPool } from './guarded-pool.ts'
import { SharedTransaction } from './shared-transaction.ts'

/** Two copies of this release must take turns on the one connection too. */
const known = /* @__PURE__ */ processWide(
  'shared transactions',
  () => new WeakMap<WorkInTransaction, SharedTransaction>(),
)

/**
 * The transaction in which the caller runs, or after whose end it runs: then it `isOver`. Undefined outside of all, and where
 * the transaction is one of another pool.
 */
export function currentTransaction(plain: PlainPool): SharedTransaction | undefined {
  const work = workInTransaction()
  if (work === undefined) return undefined
  const behind = transactionBehind(work.tx)
  if (behind === undefined) return undefined
  if (behind.pool !== plain) {
    noteUse(plain)
    // The pool of another database has a store of its own, or is not guarded.
    if (plain.hasStore || !work.open) return undefined
    throw new OnceError('NOT_A_TRANSACTION', 'A guarded pool was used that is not the pool of the store', {
      hint: 'Pass the same guarded pool to postgres().',
    })
  }
  let shared = known.get(work)
  if (shared === undefined) {
    shared = new SharedTransaction(work, work.tx as PgClient, behind)
    known.set(work, shared)
  }
  return shared
}
