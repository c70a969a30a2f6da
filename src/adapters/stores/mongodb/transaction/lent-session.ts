/**
 * Lent session: the driver's session as the work gets it. It never writes outside the transaction.
 *
 * Transactions that the work starts on it join ours. MongoDB has no savepoints, so their rollback ends the whole.
 *
 * @module
 */

import type { MongoSession } from '../driver.ts'

export interface Lender {
  readonly isOpen: boolean
  readonly isCommitted: boolean
  readonly uses: number
  isRolledBack: boolean
  assertOpen(): void
  beforeSend(): void
  failed(error: unknown): void
  failedTransiently(isLoss: boolean): void
}

/** Members of the driver's session that its types hide. */
export interface Internals {
  readonly serverSession?: { readonly isDirty?: boolean }
  readonly client?: { readonly options?: { readonly metadata?: { readonly driver?: { readonly version?: string } } } }
  unpin?(options?: object): void
}

export function lentSession(session: MongoSession & Internals, lender: Lender): MongoSession {
  /** For each transaction that the work has open on this view: `uses` at its start. */
  const started: number[] = []
  const start = () => {
    lender.assertOpen()
    started.push(lender.uses)
  }
  const rollBack = async () => {
    if (lender.uses > (started.pop() ?? 0)) lender.isRolledBack = true
  }
  const end = async () => (started.length > 0 ? await rollBack() : undefined)
  const own: Record<PropertyKey, unknown> = {
    __proto__: null,
    startTransaction: start,
    commitTransaction: async () => void started.pop(),
    abortTransaction: rollBack,
    endSession: end,
    [Symbol.for('nodejs.asyncDispose')]: end,
    async withTransaction(work: (session: MongoSession) => Promise<unknown>) {
      start()
      const depth = started.length
      try {
        return await work(lent)
      } catch (error) {
        lender.failed(error)
        if (started.length >= depth) await rollBack()
        throw error
      } finally {
        started.length = Math.min(started.length, depth - 1)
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
      return own[member] ?? (Reflect.get(target, member) as unknown)
    },
    // Mongoose keeps the documents of one transaction under a symbol of its session.
    set: (target, member, value) => Reflect.set(typeof member === 'symbol' ? own : target, member, value),
    deleteProperty: (target, member) => Reflect.deleteProperty(typeof member === 'symbol' ? own : target, member),
  })
  return lent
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
