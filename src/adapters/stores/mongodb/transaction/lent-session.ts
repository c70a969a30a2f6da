/**
 * Lent session: the driver's session as the work gets it. It never writes outside the transaction.
 *
 * Transactions that the work starts on it join ours. MongoDB has no savepoints, so their rollback ends the whole.
 *
 * @module
 */

import { workInTransaction } from '../../../../domain/transaction/current-work.ts'
import type { Internals } from '../connection/driver-internals-check.ts'
import type { MongoSession } from '../driver-types.ts'
import { holdCommit, type OwnTransaction } from './open-transactions.ts'
import type { Writes } from './write-detection.ts'

export interface Lender {
  readonly isOpen: boolean
  readonly isCommitted: boolean
  readonly writes: Writes
  readonly failure: unknown
  isRolledBack: boolean
  assertOpen(): void
  beforeSend(): void
  failed(error: unknown): void
  failedTransiently(isLoss: boolean): void
}

/** @param mayWrite - False for the session of a cursor that only reads. A session does not see the commands that are sent in it. */
export function lentSession(session: MongoSession & Internals, lender: Lender, mayWrite = true): MongoSession {
  /** The transactions that the work has open on this view. */
  const started: OwnTransaction[] = []
  const start = () => {
    lender.assertOpen()
    started.push(holdCommit(workInTransaction(), lender.writes))
  }
  const rollBack = async () => {
    const open = started.pop()
    open?.inner.rollBack()
    open?.end()
    rollBackSince(open?.writes ?? 0, lender)
  }
  const end = async () => (started.length > 0 ? await rollBack() : undefined)
  const own: Record<PropertyKey, unknown> = {
    __proto__: null,
    startTransaction: start,
    commitTransaction: async () => started.pop()?.end(),
    abortTransaction: rollBack,
    endSession: end,
    [Symbol.asyncDispose]: end,
    async withTransaction(work: (session: MongoSession) => Promise<unknown>) {
      start()
      const depth = started.length
      try {
        return await started.at(-1)?.inner.run(() => work(lent))
      } catch (error) {
        lender.failed(error)
        if (started.length >= depth) await rollBack()
        throw error
      } finally {
        for (const open of started.splice(depth - 1)) open.end()
      }
    },
    // The drivers' specification has a pinned session unpinned after each TransientTransactionError. This is the only sign of
    // a conflict that the work catches; without it, the handler's 400 would be stored as the final answer.
    unpin(options?: object) {
      if (!lender.isOpen) return
      lender.failedTransiently(session.serverSession?.isDirty === true)
      session.unpin?.(options)
    },
  }
  const lent: MongoSession = new Proxy(session, {
    get(target, member) {
      // A document of Mongoose forgets a session that has ended, and then saves by itself. That is right only after a commit.
      if (member === 'hasEnded') return lender.isCommitted
      if (member === 'isPinned') return lender.isOpen
      // The driver reads this when it builds a command, and sends that without waiting for anything.
      if (member === 'serverSession' && !maySend(target, lender)) return undefined
      if (member === 'serverSession' && mayWrite) lender.writes.add()
      return own[member] ?? (Reflect.get(target, member) as unknown)
    },
  })
  return lent
}

/** A rollback with nothing to undo lets the work go on. After a failure it must not, or a loop that retries would never end. */
export function rollBackSince(writes: number, lender: Lender): void {
  if (lender.writes.mayHaveChangedSince(writes) || lender.failure !== undefined) lender.isRolledBack = true
}

/** Older drivers build a command in a callback, where a throw would end the process. Without a server session they fail the call. */
function maySend({ client }: Internals, lender: Lender): boolean {
  try {
    lender.beforeSend()
    return true
  } catch (error) {
    if (/^(5|6\.[0-4])\./.test(client?.options?.metadata?.driver?.version ?? '')) return false
    throw error
  }
}
