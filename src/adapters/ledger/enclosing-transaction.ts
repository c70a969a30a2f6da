/**
 * Enclosing transaction: the guarded transaction in which a ledger on a plain pool works. On a guarded pool, the pool itself does that.
 *
 * @module
 */

import { type WorkInTransaction, workInTransaction } from '../../domain/transaction/current-work.ts'
import type { PgClient } from '../stores/postgres/connection/driver-types.ts'
import { joinedClient } from '../stores/postgres/guarded/client-for-nested-calls.ts'
import { knownPlainPool } from '../stores/postgres/guarded/plain-pool.ts'
import { isUnwritable } from '../stores/postgres/operation/unwritable-transaction.ts'
import { transactionBehind } from '../stores/postgres/transaction/user-handle.ts'
import type { LedgerConnection } from './public-types.ts'

/** The caller's work, if its transaction has not ended and comes from this pool. */
export function workOn(pool: LedgerConnection): WorkInTransaction | undefined {
  const work = workInTransaction()
  const ofWork = work?.open === true ? transactionBehind(work.tx)?.pool : undefined
  return ofWork !== undefined && ofWork === knownPlainPool(pool) ? work : undefined
}

/** Whether an open cursor, a role or a read-only mode keeps the ledger from the work's connection. */
export function isKeptOut(work: WorkInTransaction, schema: string): Promise<boolean> {
  return isUnwritable(work.tx as PgClient, schema, 'ledger_entry')
}

export function reportAlone(work: WorkInTransaction): void {
  work.origin?.reporter.report(
    'posted-alone',
    'A ledger entry commits by itself, because its transaction has an open cursor, a role without rights or is read-only. A rollback does not undo it. Post it before or after that part, or in outside() if it must stay',
  )
}

export function connectionOf(work: WorkInTransaction): LedgerConnection {
  return joinedClient(work.tx as PgClient)
}
