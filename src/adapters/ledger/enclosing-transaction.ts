/**
 * Enclosing transaction: the guarded transaction in which a ledger on a plain pool works. On a guarded pool, the pool itself does that.
 *
 * @module
 */

import { type WorkInTransaction, workInTransaction } from '../../domain/transaction/current-work.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { OnceError } from '../../shared/errors.ts'
import type { PgClient } from '../stores/postgres/connection/driver-types.ts'
import { joinedClient } from '../stores/postgres/guarded/client-for-nested-calls.ts'
import { poolInside } from '../stores/postgres/guarded/guarded-pool.ts'
import { knownPlainPool } from '../stores/postgres/guarded/plain-pool.ts'
import { isUnwritable } from '../stores/postgres/operation/unwritable-transaction.ts'
import { transactionBehind } from '../stores/postgres/transaction/user-handle.ts'
import type { LedgerConnection } from './public-types.ts'

/** The caller's work, if its transaction comes from this pool. */
export function workOn(pool: LedgerConnection, isOpen = true): WorkInTransaction | undefined {
  const work = workInTransaction()
  const ofWork = work?.open === isOpen ? transactionBehind(work.tx)?.pool : undefined
  return ofWork !== undefined && ofWork === knownPlainPool(pool) ? work : undefined
}

/** Whether `pool` is a guarded pool, and its next query joins the caller's work. */
export function joinsByItself(pool: LedgerConnection): boolean {
  const work = workInTransaction()
  const inside = poolInside(pool)
  return inside !== undefined && work?.open === true && transactionBehind(work.tx)?.pool === inside
}

/** The lock would end with its own statement, and protect nothing. */
export function holdsNothing(): OnceError {
  return new OnceError('NOT_A_TRANSACTION', 'ledger.hold was called outside a guarded transaction of its pool', {
    hint: 'Call it in a guarded handler or in once.transaction. In a transaction of your own, use ledger.in(client).hold.',
  })
}

/** Whether an open cursor, a role or a read-only mode keeps the ledger from the work's connection. */
export function isKeptOut(work: WorkInTransaction, schema: string): Promise<boolean> {
  return isUnwritable(work.tx as PgClient, schema, 'ledger_entry')
}

/** On another connection the entry would commit by itself, and outlive a rollback of the work. */
export function keptOutError(): TypeError {
  const cause =
    'The ledger cannot write in this transaction, which has an open cursor, a role without rights or is read-only'
  const next = 'Post the entry before or after that part, or in outside() if a rollback must not undo it'
  return inOwnWords(new TypeError(`${cause}. ${next}`))
}

export function connectionOf(work: WorkInTransaction): LedgerConnection {
  return joinedClient(work.tx as PgClient)
}
