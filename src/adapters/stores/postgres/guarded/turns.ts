/**
 * Turns: who may use the one connection of a work now.
 *
 * On a pool each transaction has a connection of its own; here all share one, and what happens after a savepoint is undone
 * with it. So statements go one after the other, and while a transaction of the application is open only its owner speaks.
 *
 * One case would then wait for ever: a service that has forgotten to pass its transaction on asks the pool, while the
 * owner waits for the service. An owner that has been silent for a while is taken to wait, and the other one is let in. A
 * wrong guess loses nothing: ./shared-transaction.ts notices when a rollback takes somebody else's writes along.
 *
 * @module
 */

import { OnceError } from '../../../../shared/errors.ts'

/** Silence of an owner after which a caller is let in that came after its BEGIN, and so was probably called by it. */
const SILENCE_MS = 10
/** The same for a caller that came before, and so probably runs beside it. */
const LONG_SILENCE_MS = 1_000
/** Longest wait for an open cursor. */
const CURSOR_WAIT_MS = 5_000

/** A transaction of the application. */
export interface OpenTransaction {
  /** The client on which it was begun. */
  readonly owner: object
  readonly savepoint: string
  /** When it was begun, as a count of `now()`. */
  readonly begunAt: number
  /** Its owner was found to wait for others. */
  letsIn: boolean
  /** `SharedTransaction.promises` when it was begun. */
  readonly promises: number
}

interface Waiter {
  readonly client: object
  readonly askedAt: number
  readonly admit: () => void
}

export class Turns {
  /** Transactions of the application, the innermost last. */
  readonly open: OpenTransaction[] = []
  /** No more turns are given: the work has ended, with nothing left open. */
  hasEnded = false
  readonly #waiting: Waiter[] = []
  #isTaken = false
  #hasCursor = false
  #count = 0
  #silence: NodeJS.Timeout | undefined
  #tellFree: (() => void) | undefined
  #tellEnd: (() => void) | undefined

  /** Numbers that grow: they order what happens in one process. */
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
    clearTimeout(this.#silence)
    try {
      return await act()
    } finally {
      this.#isTaken = false
      this.#hasCursor = false
      // `idle()` must see this end too, because its callback is still to come.
      this.#count += 1
      this.#tellFree?.()
      this.#next()
    }
  }

  /** Resolves when nothing is on its way and no transaction is open. */
  async end(): Promise<void> {
    // Query builders take some steps before they ask for a connection.
    await new Promise(setImmediate)
    await new Promise<void>((resolve) => {
      this.#tellEnd = resolve
      this.#next()
    })
  }

  /**
   * Resolves when a statement has ended and no other has followed. An open transaction or cursor does not count, because code
   * that has thrown may never close it.
   */
  async idle(): Promise<void> {
    for (let seen = -1; seen !== this.#count || this.#isBusy; ) {
      if (this.#isBusy) {
        await new Promise<void>((resolve) => {
          this.#tellFree = resolve
        })
      }
      seen = this.#count
      // Twice, because a callback gets its result in the first one (./call.ts).
      await new Promise(setImmediate)
      await new Promise(setImmediate)
    }
  }

  get #isBusy(): boolean {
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
          resolve()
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
    clearTimeout(this.#silence)
    if (this.#isTaken) return
    const innermost = this.open.at(-1)
    const next = this.#waiting.find(({ client, askedAt }) => this.#may(client, askedAt))
    if (next !== undefined) this.#admit(next)
    else if (innermost !== undefined) this.#awaitSilence(innermost)
    else if (this.#tellEnd !== undefined) {
      this.hasEnded = true
      this.#tellEnd()
    }
  }

  /** Owners of outer transactions wait for the end of the inner ones. */
  #awaitSilence(innermost: OpenTransaction): void {
    const others = this.#waiting.filter(({ client }) => !this.#owns(client))
    const called = others.find(({ askedAt }) => askedAt > innermost.begunAt)
    const guest = called ?? others[0]
    if (guest === undefined) return
    this.#silence = setTimeout(
      () => {
        innermost.letsIn = true
        this.#admit(guest)
      },
      called === undefined ? LONG_SILENCE_MS : SILENCE_MS,
    )
  }

  #admit(waiter: Waiter): void {
    this.#waiting.splice(this.#waiting.indexOf(waiter), 1)
    // Before it goes on, somebody else may ask.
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
