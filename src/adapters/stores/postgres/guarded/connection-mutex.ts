/**
 * Connection mutex: decides which client may use the one connection of a work.
 *
 * On a pool each transaction has its own connection. Here all share one, and a rollback to a savepoint undoes every
 * later statement. So statements are sent one at a time, and while a transaction of the application is open only its
 * owner may send.
 *
 * One case would then deadlock: the owner waits for a service that was not given the transaction and so queries the
 * pool. If an owner is silent for a while, it is assumed to be waiting, and the other client is let in. A wrong guess
 * loses nothing: ./shared-transaction.ts notices if a rollback undoes the writes of another client.
 *
 * @module
 */

import type { InnerTransaction } from '../../../../domain/transaction/inner-transaction.ts'
import { handOver } from '../../../../domain/transaction/late-branches.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { after, nextTurn } from '../../../../shared/fake-timer-safe-waits.ts'
import { afterCallbacks } from '../connection/callback-or-promise.ts'
import type { WriteDetector } from '../transaction/write-detection.ts'

/** How long an owner must be silent to let in a caller that came after its BEGIN, and so was probably called by it. */
const SILENCE_MS = 10
/** The same for a caller that came before the BEGIN, and so probably runs concurrently. */
const LONG_SILENCE_MS = 1_000
/** Longest wait for an open cursor. */
const CURSOR_WAIT_MS = 5_000

/** A transaction of the application. */
export interface NestedTransaction {
  /** The client on which it was begun. */
  readonly owner: object
  readonly savepoint: string
  /** When it was begun, as a count of `now()`. */
  readonly begunAt: number
  /** Has its statements that have succeeded. */
  readonly written: WriteDetector
  readonly inner: InnerTransaction
  /** Its owner was found to wait for others. */
  letsIn: boolean
  /** `SharedTransaction.keptWrites` when it was begun. */
  readonly keptWrites: number
}

interface Waiter {
  readonly client: object
  readonly askedAt: number
  readonly admit: () => void
}

export class ConnectionMutex {
  /** Transactions of the application, the innermost last. */
  readonly open: NestedTransaction[] = []
  /** No more turns are given: the work has ended, with nothing left open. */
  hasEnded = false
  readonly #waiting: Waiter[] = []
  #isTaken = false
  #hasCursor = false
  #count = 0
  #cancelSilence: (() => void) | undefined
  #onFree: (() => void) | undefined
  #onEnd: (() => void) | undefined

  /** A counter that orders the events of this work. */
  now(): number {
    this.#count += 1
    return this.#count
  }

  /**
   * Runs `act` when it is the turn of `client`.
   *
   * @param askedAt - When the application asked for it, or for the client.
   * @param isCursor - The turn lasts as long as the application reads.
   */
  async take<T>(client: object, askedAt: number, act: () => Promise<T>, isCursor = false): Promise<T> {
    if (this.#isTaken || !this.#may(client, askedAt)) await this.#wait(client, askedAt)
    this.#isTaken = true
    this.#hasCursor = isCursor
    this.#cancelSilence?.()
    try {
      return await act()
    } finally {
      this.#isTaken = false
      this.#hasCursor = false
      // `idle()` must see this end too, because its callback is still to come.
      this.#count += 1
      this.#onFree?.()
      this.#next()
    }
  }

  /** Resolves when no statement is in flight and no transaction is open. */
  async end(): Promise<void> {
    // Query builders take some steps before they ask for a connection.
    await nextTurn()
    await new Promise<void>((resolve) => {
      this.#onEnd = resolve
      this.#next()
    })
  }

  /**
   * Resolves when a statement has ended and no other has followed. An open transaction or cursor does not count, because code
   * that has thrown may never close it.
   */
  async idle(): Promise<void> {
    for (let seen = -1; seen !== this.#count || this.isBusy;) {
      if (this.isBusy) {
        await new Promise<void>((resolve) => {
          this.#onFree = resolve
        })
      }
      seen = this.#count
      await afterCallbacks()
    }
  }

  /** The work has returned, and `end` waits for a transaction or a cursor that sends nothing. */
  get isLeftOpen(): boolean {
    return this.#onEnd !== undefined && (this.#isTaken ? this.#hasCursor : this.open.length > 0)
  }

  get isInUse(): boolean {
    return this.#isTaken || this.open.length > 0
  }

  /** A statement is under way. */
  get isBusy(): boolean {
    return this.#isTaken && !this.#hasCursor
  }

  #may(client: object, askedAt: number): boolean {
    const innermost = this.open.at(-1)
    if (innermost === undefined || innermost.owner === client) return true
    return innermost.letsIn && askedAt > innermost.begunAt && !this.#owns(client)
  }

  #owns(client: object): boolean {
    return this.open.some(({ owner }) => owner === client)
  }

  #wait(client: object, askedAt: number): Promise<void> {
    return new Promise((resolve, reject) => {
      const waiter: Waiter = {
        client,
        askedAt,
        admit: () => {
          clearTimeout(timer)
          handOver(resolve)
        },
      }
      const timer = this.#hasCursor
        ? setTimeout(() => {
            this.#waiting.splice(this.#waiting.indexOf(waiter), 1)
            reject(openCursor())
          }, CURSOR_WAIT_MS)
        : undefined
      this.#waiting.push(waiter)
      this.#next()
    })
  }

  #next(): void {
    this.#cancelSilence?.()
    if (this.#isTaken) return
    const innermost = this.open.at(-1)
    const next = this.#waiting.find(({ client, askedAt }) => this.#may(client, askedAt))
    if (next !== undefined) this.#admit(next)
    else if (innermost !== undefined) this.#awaitSilence(innermost)
    else if (this.#onEnd !== undefined) {
      this.hasEnded = true
      this.#onEnd()
    }
  }

  /** Owners of outer transactions wait for the end of the inner ones. */
  #awaitSilence(innermost: NestedTransaction): void {
    const others = this.#waiting.filter(({ client }) => !this.#owns(client))
    const called = others.find(({ askedAt }) => askedAt > innermost.begunAt)
    const guest = called ?? others[0]
    if (guest === undefined) return
    this.#cancelSilence = after(called === undefined ? LONG_SILENCE_MS : SILENCE_MS, () => {
      innermost.letsIn = true
      this.#admit(guest)
    })
  }

  #admit(waiter: Waiter): void {
    this.#waiting.splice(this.#waiting.indexOf(waiter), 1)
    // Taken now, because another client may ask before the waiter resumes.
    this.#isTaken = true
    waiter.admit()
  }
}

function openCursor(): OnceError {
  return new OnceError(
    'NOT_A_TRANSACTION',
    `A statement waited ${CURSOR_WAIT_MS} ms for an open cursor, which uses the only connection of this work`,
    { hint: 'Close the cursor first, or open it with outside().' },
  )
}
