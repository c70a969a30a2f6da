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

/** By `tx` and by `tx.session`. */
const handles = /* @__PURE__ */ processWide('mongodb handles', () => new WeakMap<object, Handle>())

export class Handle {
  readonly tx: MongoTx
  /** Whether the work has sent a call in the transaction. */
  isUsed = false
  /** Whether the work has called `abortTransaction`. */
  isRolledBack = false
  /** The first error of the server or the connection, even if the work caught it. It has ended the transaction. */
  failure: unknown
  readonly #session: MongoSession
  readonly #ask: () => Promise<unknown>
  #lent: MongoSession | undefined
  #state: 'unasked' | 'open' | 'closed' = 'unasked'
  /** The failure is known only by its kind, until the error itself is seen. */
  #isFailureVague = false

  /** @param ask - Calls `open` or `close` before it resolves. */
  constructor(db: DriverDb, session: MongoSession, ask: () => Promise<unknown>) {
    this.#session = session
    this.#ask = ask
    this.tx = new Tx(this, db)
    handles.set(this.tx, this)
  }

  get isOpen(): boolean {
    return this.#state === 'open' && !this.isRolledBack
  }

  /** The session for the work and its libraries. */
  get lent(): MongoSession {
    if (this.#lent === undefined) {
      this.#lent = lentSession(this.#session, this)
      handles.set(this.#lent, this)
    }
    return this.#lent
  }

  open(): void {
    if (this.#state === 'unasked') this.#state = 'open'
  }

  close(): void {
    this.#state = 'closed'
  }

  /** Asks if necessary. Rejects after a refusal and after the end. */
  async opened(): Promise<void> {
    if (this.#state === 'unasked') await this.#ask()
    this.assertOpen()
  }

  assertOpen(): void {
    if (this.isOpen) return
    if (this.#state !== 'open') throw usedLate('tx was used')
    throw new OnceError('NOT_A_TRANSACTION', 'tx was used after the work had called abortTransaction')
  }

  /** Runs calls of the driver in the transaction, and notes their failure. */
  async call<T>(act: (session: MongoSession) => Promise<T>): Promise<T> {
    if (!this.isOpen) await this.opened()
    try {
      return await act(this.lent)
    } catch (error) {
      this.failed(error instanceof OnceError ? error.cause : error)
      throw error
    }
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
}

class Tx implements MongoTx {
  readonly #handle: Handle
  readonly collection: (name: string, options?: Document) => unknown

  constructor(handle: Handle, db: DriverDb) {
    this.#handle = handle
    this.collection = (name, options) => boundCollection(db.collection(name, options), handle)
  }

  get session(): MongoSession {
    this.#handle.assertOpen()
    return this.#handle.lent
  }
}

/** The handle behind the `tx` or the `tx.session` of a work. */
export function handleBehind(given: unknown): Handle | undefined {
  return typeof given === 'object' && given !== null ? handles.get(given) : undefined
}
