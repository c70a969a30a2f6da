/**
 * Overload: the requests of one route that arrive while all connections are taken.
 *
 * Such a request is dropped if its caller leaves before the handler begins. Other requests never are, because some callers send and
 * close without reading the response.
 *
 * @module
 */

import type { Store } from '../../contracts/store/store.ts'
import { OnceError } from '../../shared/errors.ts'
import { WARN_AFTER_MS } from '../../shared/watchdog/slow-work-watchdog.ts'

export interface Waiting {
  /** Returns a function that says whether the caller has left. Called only for a request during an overload, as it may be costly. */
  watchCaller(): () => boolean
  /** Set for a request during an overload. */
  hasLeft?: () => boolean
}

export interface Capacity {
  readonly transactions: number
  readonly perSecond: number
}

export class Overload {
  /** 0: there is no overload. */
  #transactions = 0
  #served = 0
  #sinceMs = 0
  #lastServedMs = 0

  arrives(request: Waiting, store: Store<unknown>): void {
    const transactions = store.fullAt?.() ?? 0
    if (transactions > 0) {
      request.hasLeft ??= request.watchCaller()
      if (!this.#isMoving) this.#countAnew()
    }
    this.#transactions = transactions
  }

  served(request: Waiting, store: Store<unknown>): void {
    if (this.#transactions === 0) return
    if (request.hasLeft?.() === true) store.callerLeft?.()
    this.#served += 1
    this.#lastServedMs = performance.now()
  }

  /** Undefined unless the route is overloaded and still serving. If nothing moves, a handler or the database is the cause of the wait. */
  get capacity(): Capacity | undefined {
    if (!this.#isMoving || this.#served < this.#transactions) return undefined
    return {
      transactions: this.#transactions,
      perSecond: (1_000 * this.#served) / (this.#lastServedMs - this.#sinceMs),
    }
  }

  get #isMoving(): boolean {
    return this.#transactions > 0 && performance.now() - this.#lastServedMs < WARN_AFTER_MS
  }

  #countAnew(): void {
    this.#served = 0
    this.#sinceMs = performance.now()
    this.#lastServedMs = this.#sinceMs
  }
}

const CURE = { hint: 'If this happens often, shorten the transactions or raise `max` of the pool.' }

/** A 503, and not silence, because a host may report a caller as gone that still waits. */
export function callerLeft(store: Store<unknown>): OnceError {
  store.callerLeft?.()
  return new OnceError('TOO_BUSY', 'The caller left while all connections were taken, so the handler did not run', CURE)
}

export function stepsWait(): OnceError {
  return new OnceError(
    'TOO_BUSY',
    'The steps of earlier requests wait for connections, so the handler did not run',
    CURE,
  )
}
