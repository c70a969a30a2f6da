/**
 * Handle: the `tx` of a work, and what the store learns from its use.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'
import { processWide } from '../../../../shared/process-wide.ts'
import { usedLate } from '../../../../shared/used-late.ts'
import { classify, isDriverError } from '../connection/classify.ts'
import type { Document, DriverDb, MongoSession, MongoTx } from '../driver.ts'
import { boundCollection } from './bound-collection.ts'
import { lentSession } from './lent-session.ts'

/** By `tx` and by each lent session. */
const handles = /* @__PURE__ */ processWide('mongodb handles', () => new WeakMap<object, Handle>())

/** The guarded transaction behind a handle. */
export interface Handled {
  /** Calls `open` or `close` before it resolves. */
  ask(): Promise<unknown>
  /** Starts the transaction again after a conflict. False if it cannot, or if the verdict is now a refusal. */
  restart(): Promise<boolean>
}

type Act<T> = (session: MongoSession) => Promise<T>

export class Handle {
  readonly tx: MongoTx
  readonly client: object
  /** Grows with each call that the work sends in the transaction. */
  uses = 0
  /** Whether the work has rolled back a transaction of its own that had joined this one. */
  isRolledBack = false
  isCommitted = false
  /** Whether the work was stopped, or ran out of time. */
  isCutOff = false
  /** The first error of the server or the connection, even if the work caught it. It has ended the transaction. */
  failure: unknown
  readonly #session: MongoSession
  readonly #transaction: Handled
  readonly #pending: Set<Promise<unknown>> = new Set()
  readonly #awaitingEnd: (() => void)[] = []
  #lent: MongoSession | undefined
  #state: 'unasked' | 'open' | 'closed' | 'ended' = 'unasked'
  /** The work's first call, while it may still be repeated. Other calls wait for it. */
  #first: Promise<unknown> | undefined
  /** Commands in a lent session do not wait for the first call, and cannot be repeated. */
  #hasLentSent = false
  /** The conflict after which the transaction is being started again. */
  #restartsAfter: Error | undefined
  /** The failure is known only by its kind, until the error itself is seen. */
  #isFailureVague = false

  constructor(db: DriverDb, session: MongoSession, transaction: Handled) {
    this.client = db.client
    this.#session = session
    this.#transaction = transaction
    this.tx = new Tx(this, db)
    handles.set(this.tx, this)
  }

  get isOpen(): boolean {
    return this.#state === 'open' && !this.isRolledBack
  }

  get isClosed(): boolean {
    return this.#state === 'closed' || this.#state === 'ended'
  }

  /** The session for the work and its libraries. */
  get lent(): MongoSession {
    this.#lent ??= this.lend()
    return this.#lent
  }

  /** Another view of the session, for a transaction that the work starts. */
  lend(): MongoSession {
    const lent = lentSession(this.#session, this)
    handles.set(lent, this)
    return lent
  }

  open(): void {
    if (this.#state === 'unasked') this.#state = 'open'
  }

  close(): void {
    if (this.#state !== 'ended') this.#state = 'closed'
  }

  /** Resolves when `isCommitted` is final. */
  ended(): Promise<void> {
    return this.#state === 'ended' ? Promise.resolve() : new Promise((resolve) => this.#awaitingEnd.push(resolve))
  }

  end(isCommitted: boolean): void {
    this.#state = 'ended'
    this.isCommitted = isCommitted
    for (const resolve of this.#awaitingEnd.splice(0)) resolve()
  }

  /** Asks if necessary. Rejects after a refusal and after the end. */
  async opened(): Promise<void> {
    if (this.#state === 'unasked') await this.#transaction.ask()
    this.assertOpen()
  }

  assertOpen(): void {
    if (this.isOpen) return
    const error = this.#state === 'open' ? usedAfterRollback() : usedLate('tx was used')
    // A bulk write copies the members of an error into one of its own, whose name cannot be set.
    throw Object.defineProperty(error, 'name', { enumerable: false })
  }

  /** Called just before the driver sends a command in a lent session. */
  beforeSend(): void {
    this.assertOpen()
    this.uses += 1
    this.#hasLentSent = true
    if (this.#restartsAfter === undefined) return
    this.failed(this.#restartsAfter)
    throw this.#restartsAfter
  }

  /**
   * Runs calls of the driver in the transaction, and notes their failure.
   *
   * @param mayRepeat - `act` is one call. If it is the work's first and meets a conflict, the work has seen nothing of the
   *   transaction yet, so the call is sent again in a fresh one. That lets a route wait, whose handler cannot run twice.
   */
  call<T>(act: Act<T>, mayRepeat = false): Promise<T> {
    if (!this.isOpen) return this.opened().then(() => this.call(act, mayRepeat))
    const isFirst = mayRepeat && this.uses === 0
    this.uses += 1
    const calling = this.#call(act, isFirst)
    const settled = this.awaitAtEnd(calling)
    if (isFirst) this.#first = settled
    // A promise of its own, so that Node.js still reports a rejection that the work ignores.
    return calling.then((result) => result)
  }

  /** The commit or rollback waits for this, so a call that the work has not awaited is still a part of it. */
  awaitAtEnd(promise: Promise<unknown>): Promise<unknown> {
    const forget = () => {
      this.#pending.delete(settled)
      if (this.#first === settled) this.#first = undefined
    }
    const settled = promise.then(forget, forget)
    this.#pending.add(settled)
    return settled
  }

  /** Closes as soon as no call is on its way. Undefined if that is now. */
  closeWhenIdle(): Promise<void> | undefined {
    if (this.#pending.size > 0) return Promise.all(this.#pending).then(() => this.closeWhenIdle())
    this.close()
    return undefined
  }

  /** Errors that the driver throws before it sends anything leave the transaction as it was. */
  failed(error: unknown): void {
    if (!isDriverError(error) || (typeof error.code !== 'number' && classify(error) === 'other')) return
    if (this.failure === undefined || this.#isFailureVague) this.failure = error
    this.#isFailureVague = false
  }

  /** The driver has met an error after which a fresh transaction may succeed, but does not show it to the session. */
  failedTransiently(isLoss: boolean): void {
    if (this.failure !== undefined) return
    const error = new Error('MongoDB rolled the transaction back, and a fresh one may succeed')
    this.failure = Object.assign(
      error,
      isLoss ? { name: 'MongoNetworkError' } : { name: 'MongoServerError', code: 112 },
    )
    this.#isFailureVague = true
  }

  async #call<T>(act: Act<T>, isFirst: boolean): Promise<T> {
    if (this.#first !== undefined) await this.#first
    for (;;) {
      try {
        this.assertOpen()
        return await act(this.#session)
      } catch (error) {
        if (isFirst && (await this.#restart(error))) continue
        this.failed(error instanceof OnceError ? error.cause : error)
        throw error
      }
    }
  }

  async #restart(error: unknown): Promise<boolean> {
    if (classify(error) !== 'conflict' || this.#hasLentSent || !this.isOpen) return false
    this.#restartsAfter = error as Error
    const hasRestarted = await this.#transaction.restart()
    this.#restartsAfter = undefined
    return hasRestarted && this.failure === undefined
  }
}

function usedAfterRollback(): OnceError {
  return new OnceError('NOT_A_TRANSACTION', 'tx was used after the work had rolled its transaction back', {
    hint: 'MongoDB has no savepoints. Let the work fail, and use outside() for a write that must stay.',
  })
}

class Tx implements MongoTx {
  readonly #handle: Handle
  readonly collection: (name: string, options?: Document) => unknown

  constructor(handle: Handle, db: DriverDb) {
    this.#handle = handle
    this.collection = (name, options) =>
      boundCollection(db.collection(name, { ...options, readPreference: 'primary' }), handle)
  }

  get session(): MongoSession {
    this.#handle.assertOpen()
    return this.#handle.lent
  }
}

/** The handle behind the `tx` or a session of a work. */
export function handleBehind(given: unknown): Handle | undefined {
  return typeof given === 'object' && given !== null ? handles.get(given) : undefined
}
