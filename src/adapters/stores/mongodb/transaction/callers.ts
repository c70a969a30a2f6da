/**
 * Callers: our own calls in a transaction that the caller has: the `tx` of a work, or the application's own session.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { hasLabel } from '../connection/classify.ts'
import type { MongoDatabase } from '../connection/database.ts'
import type { MongoSession } from '../driver.ts'
import { handleBehind } from './handle.ts'

/**
 * Like `database.run`, but a transient error of the driver is thrown as it is, so that `withTransaction` tries again. After
 * any error of the server, also a conflict, the caller's transaction is rolled back.
 *
 * @throws {OnceError} NOT_A_TRANSACTION.
 */
export async function inCallersTransaction<T>(
  database: MongoDatabase,
  tx: unknown,
  doing: string,
  act: (session: MongoSession) => Promise<T>,
): Promise<T> {
  const session = await sessionOf(tx)
  handleBehind(tx)?.writes.add()
  try {
    return await database.run(doing, () => handleBehind(tx)?.own(act) ?? act(session))
  } catch (error) {
    const cause = error instanceof OnceError ? error.cause : undefined
    throw hasLabel(cause, 'TransientTransactionError') ? cause : error
  }
}

/** @throws {OnceError} NOT_A_TRANSACTION. */
export async function sessionOf(tx: unknown): Promise<MongoSession> {
  const handle = handleBehind(tx)
  await handle?.opened()
  const session = (handle?.lent ?? tx) as Partial<MongoSession> | null | undefined
  if (typeof session?.inTransaction === 'function' && session.inTransaction()) return session as MongoSession
  throw new OnceError('NOT_A_TRANSACTION', 'No transaction of MongoDB is open on the given session', {
    hint: 'Pass the session inside `session.withTransaction` or `connection.transaction`, or after `session.startTransaction()`.',
  })
}
