/**
 * Store outages: a consumer waits for its store, at its start and after a failure. No message starts meanwhile, so an outage
 * uses up no attempts. (B67)
 *
 * @module
 */

import { causeOf } from '../../shared/error-text.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { checkAtStart, type Loop, startsDespite } from '../../shared/loop-lifecycle.ts'
import { lookAgainMs, pause } from '../../shared/waiting.ts'
import { watched } from '../../shared/watchdog/watch-promises-and-queues.ts'
import type { ConnectionWarnings } from '../outage/connection-warnings.ts'
import type { Dispatcher } from './dispatch/dispatcher.ts'
import { kindOfError } from './fallback/message-events.ts'

const BUSY_PAUSE_MS = 100

type Work = Pick<Dispatcher<unknown>, 'isSuspended' | 'suspend'>

interface OutageHost {
  readonly pollMs: number
  /** Rejects while the store is unavailable after this failure. */
  probe(failure: unknown): Promise<void>
  /** Stops or resumes the broker's deliveries. */
  setFlow(mayFlow: boolean): Promise<void>
  paused(reason: string, cause: string): void
  resume(): void
}

export class StoreOutages {
  readonly #work: Work
  readonly #connections: ConnectionWarnings
  readonly #loop: Loop
  readonly #host: OutageHost

  constructor(work: Work, connections: ConnectionWarnings, loop: Loop, host: OutageHost) {
    this.#work = work
    this.#connections = connections
    this.#loop = loop
    this.#host = host
  }

  /** Errors that waiting cannot solve, such as missing tables, make `start` fail instead of pausing the consumer. */
  async waitAtStart(probe: () => Promise<void>, signal: AbortSignal): Promise<void> {
    for (let round = 1; ; round += 1) {
      try {
        await watched(checkAtStart(probe), () => {
          if (!signal.aborted) this.#connections.databaseIsSilent()
        })
        return
      } catch (error) {
        signal.throwIfAborted()
        // After an outage, a server that comes up as a standby is part of the fail-over.
        if (!startsDespite(error) && !(round > 1 && isOnceError(error, 'REPLICA_REFUSED'))) throw error
        this.#report(error)
      }
      await pause(lookAgainMs(round, this.#host.pollMs), signal)
      signal.throwIfAborted()
    }
  }

  failed(error: unknown): void {
    const { signal } = this.#loop
    if (this.#work.isSuspended || signal.aborted) return
    this.#work.suspend()
    if (error instanceof OnceError && error.code === 'TOO_BUSY') {
      this.#connections.databaseFailed(error, 'always')
      void pause(BUSY_PAUSE_MS, signal).then(() => this.#host.resume())
      return
    }
    this.#report(error)
    void this.#pauseUntilStoreIsBack(error, signal)
  }

  async #pauseUntilStoreIsBack(failure: unknown, signal: AbortSignal): Promise<void> {
    await this.#host.setFlow(false)
    for (let round = 1; !signal.aborted; round += 1) {
      await pause(lookAgainMs(round, this.#host.pollMs), signal)
      if (signal.aborted) return
      try {
        await this.#host.probe(failure)
        break
      } catch (error) {
        this.#report(error)
      }
    }
    if (signal.aborted) return
    await this.#host.setFlow(true)
    this.#host.resume()
  }

  #report(error: unknown): void {
    if (this.#loop.signal.aborted) return
    this.#connections.databaseFailed(error)
    this.#host.paused(`the store is not available (${kindOfError(error)})`, causeOf(error))
  }
}
