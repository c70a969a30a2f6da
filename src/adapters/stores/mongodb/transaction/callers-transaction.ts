/**
 * Our own calls in the caller's transaction: the `tx` of a work, or the application's own session.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { hasLabel } from '../connection/classify.ts'
import type { MongoSession } from '../driver-types.ts'
import { handleBehind, type Repeat } from './handle.ts'
import { refusalFor } from './refusals.ts'
import { tagIfTransactionError } from './unhandled-rejection-filter.ts'

/**
 * Like `database.run`, but a transient error of the driver is thrown as it is, so that `withTransaction` tries again. After
 * any error of the server, also a conflict, the caller's transaction is rolled back.
 *
 * @param repeat - Set if a route may send `act` again after a wait. `id` names the operation that it writes.
 * @throws {OnceError} NOT_A_TRANSACTION.
 */
export async function inCallersTransaction<T>(
  database: MongoDatabase,
  tx: unknown,
  doing: string,
  act: (session: MongoSession) => Promise<T>,
  repeat?: Pick<Repeat<T>, 'seen'> & { readonly id?: string },
): Promise<T> {
  const session = await sessionOf(tx)
  // The time limit is that of one answer, and does not include a wait for a document.
  const run = (own: MongoSession) =>
    database
      .run(doing, () => act(own))
      .catch((error: unknown) => {
        const cause = error instanceof OnceError ? error.cause : undefined
        throw hasLabel(cause, 'TransientTransactionError') ? cause : error
      })
  const handle = handleBehind(tx)
  if (handle === undefined) return await run(session)
  handle.writes.add()
  const given = repeat?.id === undefined ? [] : [{ id: repeat.id }]
  const call = { database: '', collection: '', method: doing, given, at: 1 }
  return await handle.own(run, repeat && { ...repeat, call }).catch((error: unknown) => {
    throw tagIfTransactionError(refusalFor(error, doing, handle.failure) ?? error, doing)
  })
}

/** Notes that a job or a message of the work is in its transaction. The store's own records do not count. */
export function noteChange(tx: unknown): void {
  const handle = handleBehind(tx)
  if (handle !== undefined) handle.writes.hasChanged = true
}

/** @throws {OnceError} NOT_A_TRANSACTION. */
export async function sessionOf(tx: unknown): Promise<MongoSession> {
  const handle = handleBehind(tx)
  await handle?.opened().catch((error: unknown) => {
    throw tagIfTransactionError(error, 'start or once.in')
  })
  // While a call waits for a document, the driver's session is between two transactions.
  if (handle !== undefined) return handle.lent
  const session = tx as Partial<MongoSession> | null | undefined
  if (typeof session?.inTransaction === 'function' && session.inTransaction()) return session as MongoSession
  throw new OnceError('NOT_A_TRANSACTION', 'No transaction of MongoDB is open on the given session', {
    hint: 'Pass the session inside `session.withTransaction` or `connection.transaction`, or after `session.startTransaction()`.',
  })
}
