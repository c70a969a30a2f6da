/**
 * Late queries: those of code that outlives its work, such as a branch of `Promise.all` or a handler that was cut off.
 *
 * If the work was not committed, its retry sends them again, so they must not commit by themselves. A route that has refused
 * its request with a 4xx is the exception: its late writes are usually a log of the refusal, so they are only reported, as
 * are writes after a route has committed.
 *
 * @module
 */

import { type WorkInTransaction, workInTransaction } from '../../../../domain/transaction/current-work.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { textOf } from '../connection/callback-or-promise.ts'
import { transactionAct } from '../transaction/transaction-control.ts'
import type { HandledTransaction } from '../transaction/user-handle.ts'
import { mayWrite, nameOfWrite } from '../transaction/write-detection.ts'
import { withMembers } from './pool-proxy.ts'

/** Waits for the end of the transaction, and rejects if the code of `work` may not use a plain connection then. */
export async function admitLate(work: WorkInTransaction, transaction: HandledTransaction): Promise<void> {
  await transaction.ended
  if (transaction.isCommitted) return
  if (work.allowsLateQueries === true && !transaction.isCutOff) return
  throw new OnceError(
    'NOT_A_TRANSACTION',
    'A query was not sent: the request, message or step that started it has failed or was cut off, and a retry would repeat the query',
    { hint: 'Await all queries, for instance with Promise.allSettled(). Start independent tasks with outside().' },
  )
}

export function noteLate(work: WorkInTransaction | undefined, args: readonly unknown[]): void {
  if (work?.reportLateWrite === undefined) return
  const text = textOf(args)
  if (transactionAct(text) === undefined && mayWrite(text)) work.reportLateWrite(nameOfWrite(text))
}

/** For a client of the plain pool, which is left unchanged because the store uses it too. */
export function watchedClient<Client extends object>(client: Client): Client {
  return withMembers(client, { query: noting(client) })
}

const watched = new WeakSet<object>()

/** For a connection of a library's own pool. That pool recognises it by identity, so a proxy cannot stand in for it. */
export function watchLate(connection: object): void {
  if (watched.has(connection)) return
  watched.add(connection)
  Reflect.set(connection, 'query', noting(connection))
}

function noting(connection: object): (...args: unknown[]) => unknown {
  const query = Reflect.get(connection, 'query') as () => unknown
  return (...args) => {
    noteLate(workInTransaction(), args)
    return Reflect.apply(query, connection, args)
  }
}
