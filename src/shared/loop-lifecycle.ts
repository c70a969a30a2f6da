/**
 * Loop lifecycle: the life cycle of a relay, consumer, worker or schedule. `stop` may be called at any time, also during `start`.
 *
 * ```text
 * idle -> running -> stopping -> stopped      A start that fails goes back to idle.
 * ```
 *
 * @module
 */

import { setMaxListeners } from 'node:events'
import { isOnceError } from './errors.ts'
import { Wake } from './wakeable-sleep.ts'

type LoopState = 'idle' | 'running' | 'stopping' | 'stopped'

export class Loop {
  /** Notified by `stop`. */
  readonly wake: Wake = new Wake()
  readonly #name: string
  readonly #abort = new AbortController()
  #signal: AbortSignal | undefined
  #state: LoopState = 'idle'
  #work: Promise<void> | undefined
  #stopped: Promise<void> | undefined

  /** @param name - Names the owner in errors: `worker`. */
  constructor(name: string) {
    this.#name = name
  }

  /** Aborted by `stop`. Made at its first use, because it takes over a kilobyte and there may be thousands of schedules. */
  get signal(): AbortSignal {
    if (this.#signal === undefined) {
      this.#signal = this.#abort.signal
      // Every concurrent handler may wait on the signal, which is not a leak.
      setMaxListeners(0, this.#signal)
    }
    return this.#signal
  }

  get state(): LoopState {
    return this.#state
  }

  /**
   * Starts an owner that polls: runs `check`, then `work` in the background. `work` must end when `signal` is aborted, and
   * `stop` waits for both. An error of `check` that `startsDespite` accepts is ignored, because `work` keeps asking the store.
   *
   * @throws {TypeError} The loop is not idle.
   * @throws Any other error of `check`, or one that `work` throws synchronously.
   */
  start(check: () => Promise<unknown>, work: () => Promise<void>): Promise<void> {
    return this.open(async () => {
      const begun = checkAtStart(check)
        .catch(throwUnlessPassing)
        .then(() => ({ ended: work() }))
      this.#work = begun.then(
        ({ ended }) => ended,
        () => {},
      )
      await begun
    })
  }

  /**
   * Starts an owner that is driven by callbacks. `stop` does not wait for `connect`, so `connect` must close its own
   * connection if `signal` was aborted meanwhile.
   *
   * @throws {TypeError} The loop is not idle.
   * @throws Any error of `connect`.
   */
  async open(connect: () => Promise<void>): Promise<void> {
    if (this.#state !== 'idle') throw new TypeError(`this ${this.#name} is ${this.#state}; create a new one`)
    this.#state = 'running'
    try {
      await connect()
    } catch (error) {
      if (!this.signal.aborted) this.#state = 'idle'
      throw error
    }
  }

  /** Waits for the end of the work, then for `close`. Only the first call runs its `close`, and only on a running loop. */
  async stop(close?: () => Promise<void>): Promise<void> {
    if (this.#state === 'idle') this.#state = 'stopped'
    if (this.#state === 'running') this.#stopped = this.#end(close)
    await this.#stopped
  }

  async #end(close?: () => Promise<void>): Promise<void> {
    this.#state = 'stopping'
    this.#abort.abort()
    this.wake.notify()
    if (this.#work !== undefined) await this.#work
    await close?.()
    this.#state = 'stopped'
  }
}

/** The first refusal may come from a connection of the time before a fail-over, which the store then replaces. */
export function checkAtStart(check: () => Promise<unknown>): Promise<unknown> {
  return check().catch((error: unknown) => {
    if (!isOnceError(error, 'REPLICA_REFUSED')) throw error
    return check()
  })
}

/** Whether a part starts and waits for the store. A new connection to a standby is more likely a wrong address. */
export function startsDespite(error: unknown): boolean {
  return isOnceError(error) && error.retryable && error.code !== 'REPLICA_REFUSED'
}

function throwUnlessPassing(error: unknown): void {
  if (!startsDespite(error)) throw error
}
