/**
 * Lent session: the driver's session as the work gets it. It never writes outside the transaction.
 *
 * It reports that it has ended as soon as the work has. Transactions that the work starts on it join ours; MongoDB has no
 * savepoints, so their rollback ends the whole.
 *
 * @module
 */

import type { MongoSession } from '../driver.ts'

export interface Lender {
  readonly isOpen: boolean
  isUsed: boolean
  isRolledBack: boolean
  assertOpen(): void
  failed(error: unknown): void
  failedTransiently(isLoss: boolean): void
}

/** Members of the driver's session that its types hide. */
interface Internals {
  readonly serverSession?: { readonly isDirty?: boolean }
  unpin?(options?: object): void
}

export function lentSession(session: MongoSession & Internals, lender: Lender): MongoSession {
  const control: Readonly<Record<PropertyKey, unknown>> = {
    __proto__: null,
    startTransaction: () => lender.assertOpen(),
    commitTransaction: async () => {},
    endSession: async () => {},
    [Symbol.asyncDispose]: async () => {},
    async abortTransaction() {
      lender.isRolledBack = true
    },
    async withTransaction(work: (session: MongoSession) => Promise<unknown>) {
      lender.assertOpen()
      try {
        return await work(lent)
      } catch (error) {
        lender.failed(error)
        lender.isRolledBack = true
        throw error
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
      if (member === 'hasEnded') return !lender.isOpen
      if (member === 'isPinned') return lender.isOpen
      if (member === 'serverSession') lender.isUsed = true
      return control[member] ?? (Reflect.get(target, member) as unknown)
    },
  })
  return lent
}
