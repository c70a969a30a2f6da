/**
 * Around: the guarded transaction in which a ledger on a plain pool works. On a guarded pool, the pool itself does that.
 *
 * @module
 */

import { type WorkInTransaction, workInTransaction } from '../../domain/transaction/running.ts'
import type { PgClient } from '../stores/postgres/connection/handle.ts'
import { joinedClient } from '../stores/postgres/guarded/joined-client.ts'
import { knownPlainPool } from '../stores/postgres/guarded/plain-pool.ts'
import { transactionBehind } from '../stores/postgres/transaction/user-handle.ts'
import type { LedgerConnection } from './contract.ts'

/** The caller's work, if its transaction has not ended and comes from this pool. */
export function workOn(pool: LedgerConnection): WorkInTransaction | undefined {
  const work = workInTransaction()
  const ofWork = work?.open === true ? transactionBehind(work.tx)?.pool : undefined
  return ofWork !== undefined && ofWork === knownPlainPool(pool) ? work : undefined
}

export function connectionOf(work: WorkInTransaction): LedgerConnection {
  return joinedClient(work.tx as PgClient)
}
