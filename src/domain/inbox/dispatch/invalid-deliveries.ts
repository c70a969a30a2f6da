/**
 * Invalid deliveries: deliveries that can never be handled, on their way to quarantine. A write uses one slot, and its pause none, so
 * deliveries that the store rejects cannot block good messages.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import type { Finished } from '../fallback/disposition.ts'
import type { Fallback } from '../fallback/fallback.ts'
import type { Refusal } from '../message/envelope.ts'

/** Unusable deliveries in one write to quarantine. */
const REFUSE_MAX = 100

/** The dispatcher. */
interface RefusalHost {
  readonly finish: (delivery: Delivery, disposition: Finished) => void
  readonly after: (ms: number, act: () => void) => void
  readonly storeFailed: (error: unknown) => void
}

export class InvalidDeliveries<Tx> {
  readonly #fallback: Fallback<Tx>
  readonly #host: RefusalHost
  #waiting: Refusal[] = []
  /** A write is running, or its pause. */
  #isBusy = false

  constructor(fallback: Fallback<Tx>, host: RefusalHost) {
    this.#fallback = fallback
    this.#host = host
  }

  get size(): number {
    return this.#waiting.length
  }

  get isDue(): boolean {
    return this.#waiting.length > 0 && !this.#isBusy
  }

  add(refusal: Refusal): void {
    this.#waiting.push(refusal)
  }

  remove(isGone: (delivery: Delivery) => boolean): void {
    this.#waiting = this.#waiting.filter(({ delivery }) => !isGone(delivery))
  }

  async write(): Promise<void> {
    this.#isBusy = true
    let pauseMs = 0
    for (const [refusal, disposition] of await this.#fallback.refuse(this.#waiting.splice(0, REFUSE_MAX))) {
      if (disposition.kind === 'done' || disposition.kind === 'returned')
        this.#host.finish(refusal.delivery, disposition)
      else this.#waiting.push(refusal)
      if (disposition.kind === 'unavailable') this.#host.storeFailed(disposition.error)
      if (disposition.kind === 'again') pauseMs = disposition.afterMs
    }
    this.#host.after(pauseMs, () => {
      this.#isBusy = false
    })
  }
}
