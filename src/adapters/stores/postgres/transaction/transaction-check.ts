/**
 * Transaction check: is a transaction open on the handle that the caller gave us?
 *
 * @module
 */

import { withReason } from '../../../../shared/error-subtype.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { classify, sqlState } from '../connection/classify.ts'
import { type DatabaseAddress, serverAt } from '../connection/database-address.ts'
import type { PgClient } from '../connection/driver-types.ts'
import { toOnceError } from '../connection/errors.ts'
import type { PostgresSettings } from '../connection/store-settings.ts'

/** The tag lets the check run under our own role if the work has set another (./user-handle.ts). */
export const CHECK_TAG = '/* effectively-once:transaction.check */'

/**
 * Throws NOT_A_TRANSACTION for a pool, for a client without BEGIN and for a failed transaction. The driver's own
 * knowledge is used where it has some; otherwise the server is asked with a statement that only a transaction block
 * takes and that locks no more than the insert to come.
 */
export async function requireTransaction(
  tx: Pick<PgClient, 'query'>,
  address: DatabaseAddress & Pick<PostgresSettings, 'schema' | 'wrote'>,
): Promise<void> {
  address.wrote?.()
  requireClient(tx)
  const status = 'getTransactionStatus' in tx ? transactionStatus(tx) : undefined
  if (status === 'T') return
  if (status === 'E') throw failed()
  try {
    await tx.query({ text: `${CHECK_TAG} lock table ${address.schema}.operation in row exclusive mode` })
  } catch (error) {
    if (sqlState(error) === '25P01') {
      throw new OnceError('NOT_A_TRANSACTION', 'No transaction is open on the given client', { cause: error })
    }
    throw inYourTransaction(error, 'checking the transaction', address)
  }
}

export function requireClient(tx: Pick<PgClient, 'query'>): void {
  if (typeof tx?.query !== 'function') {
    throw new OnceError('NOT_A_TRANSACTION', 'The given value is not the client of a transaction')
  }
  if ('totalCount' in tx) {
    throw new OnceError('NOT_A_TRANSACTION', 'A pool was given in place of the client of a transaction')
  }
}

/**
 * The error of a statement of ours in the caller's transaction. The driver learns that a transaction has failed a moment
 * after its caller does, so the check above may have passed all the same.
 */
export function inYourTransaction(error: unknown, doing: string, address: DatabaseAddress): unknown {
  if (classify(error) === 'replica') {
    // A failed transaction cannot be asked which of the two it is.
    const hint =
      'If you began it with READ ONLY, remove that. After a fail-over, call `release(true)` on its client and retry.'
    const message = `Your transaction is read-only, or ${serverAt(address)} is a standby or read-only`
    return withReason('yourTransaction', new OnceError('REPLICA_REFUSED', message, { cause: error, hint }))
  }
  return sqlState(error) === '25P02' ? failed(error) : toOnceError(error, `${doing} in your transaction`, address)
}

function failed(cause?: unknown): OnceError {
  const hint = 'Roll it back and begin again; the cause is the statement that failed first.'
  return new OnceError('NOT_A_TRANSACTION', 'An earlier statement of this transaction failed', { cause, hint })
}

function transactionStatus(tx: { readonly getTransactionStatus: unknown }): unknown {
  return typeof tx.getTransactionStatus === 'function' ? tx.getTransactionStatus() : undefined
}
