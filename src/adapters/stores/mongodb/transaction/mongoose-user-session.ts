/**
 * The application's own session, started in a work. Its transactions join the guarded one.
 *
 * It is a real session of the driver, so it reports its state and refuses misuse as usual. Its calls are sent in the
 * guarded transaction instead, and the driver sends neither commit nor rollback for a transaction without calls.
 *
 * @module
 */

import { InnerTransaction } from '../../../../domain/transaction/inner-transaction.ts'
import { processWide } from '../../../../shared/process-wide.ts'
import { bounded } from '../../../../shared/waiting.ts'
import type { MongoSession } from '../driver-types.ts'
import { rollBackSince } from './lent-session.ts'
import type { Joined } from './mongoose-calls.ts'
import { tagIfTransactionError } from './unhandled-rejection-filter.ts'

export interface OwnSession extends MongoSession {
  withTransaction(callback: (session: OwnSession) => Promise<unknown>, options?: object): Promise<unknown>
}

interface OwnTransaction {
  /** The count of the work's writes at its start. */
  readonly writes: number
  readonly inner: InnerTransaction
  end(): void
}

/** How long the commit waits for open transactions. Some middleware ends its own only after the response has been sent. */
const LEFT_OPEN_MS = 1_000

/** The ends of a work's open transactions. */
const openByWork = /* @__PURE__ */ new WeakMap<object, Set<Promise<void>>>()

/** The work that has started each session. */
export const starters: WeakMap<object, Joined> = /* @__PURE__ */ processWide('mongoose sessions', () => new WeakMap())

export function joinSession(session: OwnSession, joined: Joined): OwnSession {
  const { handle } = joined
  const plain = Object.getPrototypeOf(session) as OwnSession
  /** Undefined also in a transaction that started after the guarded one had ended, and so is a real one. */
  let open: OwnTransaction | undefined
  const end = () => {
    open?.end()
    open = undefined
  }
  session.startTransaction = (options) => {
    try {
      if (!handle.isClosed) handle.assertOpen()
    } catch (error) {
      throw tagIfTransactionError(error, 'startTransaction')
    }
    plain.startTransaction.call(session, options)
    if (!handle.isClosed) open = holdCommit(joined)
  }
  session.commitTransaction = () => {
    // Its late writes must not commit without the earlier ones.
    const isHalf =
      open !== undefined && handle.isClosed && !handle.isCommitted && handle.writes.mayHaveChangedSince(open.writes)
    end()
    return isHalf ? plain.abortTransaction.call(session) : plain.commitTransaction.call(session)
  }
  // The driver's `endSession` calls this too.
  session.abortTransaction = () => {
    open?.inner.rollBack()
    if (open !== undefined) rollBackSince(open.writes, handle)
    end()
    return plain.abortTransaction.call(session)
  }
  // The driver's own method runs the callback again after a conflict, which cannot mend the guarded transaction.
  session.withTransaction = async (callback, options) => {
    if (handle.isClosed) return await plain.withTransaction.call(session, callback, options)
    session.startTransaction(options)
    try {
      const result = await (open?.inner ?? new InnerTransaction()).run(() => callback(session))
      if (session.inTransaction()) await session.commitTransaction()
      return result
    } finally {
      if (session.inTransaction()) await session.abortTransaction()
    }
  }
  starters.set(session, joined)
  handle.adopt(session)
  return session
}

/** A handler may respond first and roll back afterwards, so the commit waits for the end of its transaction. */
function holdCommit({ work, handle }: Joined): OwnTransaction {
  const all = openByWork.get(work) ?? new Set<Promise<void>>()
  openByWork.set(work, all)
  work.beforeEnd ??= async () => {
    if (all.size === 0 || (await bounded(Promise.all(all), LEFT_OPEN_MS)).kind === 'done') return
    work.origin?.reporter.report(
      'transaction-left-open',
      `A transaction of Mongoose was still open ${LEFT_OPEN_MS} ms after the response or the end of the callback. Its writes commit now, and a later rollback cannot undo them. Commit or abort it before you respond`,
    )
  }
  const transaction = { writes: handle.writes.count, inner: new InnerTransaction(work), end() {} }
  const ended = new Promise<void>((resolve) => {
    transaction.end = resolve
  })
  all.add(ended)
  void ended.then(() => all.delete(ended))
  return transaction
}
