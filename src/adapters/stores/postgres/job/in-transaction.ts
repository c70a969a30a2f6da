/**
 * In transaction: sends statements about jobs in the caller's own transaction.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import type { PgClient, PgStatement } from '../connection/driver-types.ts'
import { type PostgresSettings, withoutName } from '../connection/store-settings.ts'
import { owned } from '../connection/type-parsers.ts'
import type { SavepointToken } from '../operation/callers-outbox.ts'
import { inYourTransaction, requireTransaction } from '../transaction/transaction-check.ts'
import { isOfJoinedCall, transactionBehind } from '../transaction/user-handle.ts'
import { type Statements, statements } from './in-transaction.sql.ts'
import { jobsIn } from './per-transaction-limits.ts'

/** With these values a statement does nothing in another transaction, or after a rollback to a savepoint. */
export interface TransactionPoint {
  readonly transactionId: string | null
  readonly mark: string | null
}

export const OUTSIDE: TransactionPoint = { transactionId: null, mark: null }

export interface InTransaction {
  readonly point: TransactionPoint
  /** For a statement that has `point`, and returns one text. @throws {OnceError} NOT_A_TRANSACTION. */
  readonly ask: (statement: PgStatement) => Promise<string>
}

export class CallersTransactions {
  readonly #settings: PostgresSettings
  readonly #sql: Statements

  constructor(settings: PostgresSettings) {
    this.#settings = settings
    this.#sql = statements(settings.schema)
  }

  /** @param jobCount - The number of jobs that the statements may write. */
  async enter(tx: PgClient, doing: string, savepointToken: unknown, jobCount = 1): Promise<InTransaction> {
    const [settings, sql] = [this.#settings, this.#sql]
    const token = savepointToken as SavepointToken | undefined
    if (token === undefined) await requireTransaction(tx, settings)
    // The driver may have queued a ROLLBACK before our statement, which would then commit by itself (B43).
    const known: { transactionId?: string | undefined } = jobsIn(tx) ?? {}
    try {
      if (jobsIn(tx)?.takeReplan(jobCount) === true) await tx.query(owned(sql.discardPlans()))
      known.transactionId ??= transactionBehind(tx)?.id ?? (await token?.transactionId)
      known.transactionId ??= String((await tx.query(owned(sql.transactionId()))).rows[0]?.['xid'])
    } catch (error) {
      throw inYourTransaction(error, doing, settings)
    }
    return {
      point: { transactionId: known.transactionId, mark: token?.number.toString() ?? null },
      async ask(statement) {
        let answer: unknown
        try {
          answer = (await tx.query(owned(isOfJoinedCall(tx) ? statement : withoutName(statement)))).rows[0]?.['answer']
        } catch (error) {
          throw inYourTransaction(error, doing, settings)
        }
        if (typeof answer === 'string') return answer
        const message = `The transaction ended before ${doing}, or was rolled back to a savepoint`
        throw new OnceError('NOT_A_TRANSACTION', message)
      },
    }
  }
}
