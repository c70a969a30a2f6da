/**
 * Outage: a lane's view of a broker connection that is closed or keeps failing. Instants are monotonic milliseconds.
 *
 * @module
 */

import type { Publisher } from '../../contracts/broker/contract.ts'
import { backoffMs } from '../../shared/waiting.ts'

/** Pauses after a connection that failed again before its first confirm. */
const FLAPPING = { minMs: 50, maxMs: 30_000 }
/** After this many, messages are sent one at a time: a broker may drop the connection because of one, without an error. */
const FLAPS_MAX = 5

export class Outage {
  /** Set while the connection is not open. */
  closedAt: number | undefined
  /** Set while the lane pauses before it uses the new connection. */
  resumeAt: number | undefined
  readonly #publisher: Publisher
  #disconnects = 0

  constructor(publisher: Publisher) {
    this.#publisher = publisher
  }

  get isOpen(): boolean {
    return this.#publisher.state.kind === 'open'
  }

  get isFlapping(): boolean {
    return this.#disconnects > FLAPS_MAX
  }

  observe(now: number): void {
    this.closedAt = this.isOpen ? undefined : (this.closedAt ?? now)
  }

  backOff(now: number): void {
    this.resumeAt = this.#disconnects === 0 ? now : now + backoffMs(this.#disconnects, FLAPPING)
    this.#disconnects += 1
  }

  confirmed(): void {
    this.#disconnects = 0
  }
}
