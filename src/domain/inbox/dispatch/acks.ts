/**
 * Acks: settles finished deliveries with the broker. Many acknowledgements cost it as much as one, so they are collected.
 * A crash during the delay only causes duplicates.
 *
 * @module
 */

import type { Delivery, Subscription } from '../../../contracts/broker/contract.ts'
import { DEAD_LETTER, type Finished } from '../fallback/disposition.ts'

/** Takes the finished deliveries. */
export interface Outlet {
  decided(delivery: Delivery, disposition: Finished): void
  /** Follows `decided`, with the deliveries that were not lost meanwhile. */
  acknowledge(deliveries: readonly Delivery[]): void
  /** No work is running, so no further acknowledgement is about to follow. */
  flush(): void
}

/** Acknowledgements are collected for this long, or until they make up this share of the prefetch. */
const ACK_DELAY_MS = 5
const ACK_SHARE = 1 / 8
const MISMATCH = 'id used before with other content'

export class Acks implements Outlet {
  subscription: Subscription | undefined
  readonly #prefetch: number
  readonly #onLate: (count: number) => void
  #collected: Delivery[] = []
  #deadLetters: Delivery[] = []
  #timer: NodeJS.Timeout | undefined

  constructor(prefetch: number, onLate: (count: number) => void) {
    this.#prefetch = prefetch
    this.#onLate = onLate
  }

  decided(delivery: Delivery, disposition: Finished): void {
    if (disposition === DEAD_LETTER) this.#deadLetters.push(delivery)
  }

  acknowledge(deliveries: readonly Delivery[]): void {
    for (const delivery of deliveries) this.#collected.push(delivery)
    if (this.#collected.length >= this.#prefetch * ACK_SHARE) this.flush()
    else if (deliveries.length > 0) this.#timer ??= setTimeout(() => this.flush(), ACK_DELAY_MS)
  }

  /** These are finished, but the broker has refused their acknowledgement or will not get it. */
  lose(deliveries: ReadonlySet<Delivery>): void {
    this.#collected = this.#collected.filter((delivery) => !deliveries.has(delivery))
    if (deliveries.size > 0) this.#onLate(deliveries.size)
  }

  flush(): void {
    clearTimeout(this.#timer)
    this.#timer = undefined
    const count = this.#collected.length
    if (count === 0) return
    const late = count - this.#send(this.#collected.splice(0))
    if (late > 0) this.#onLate(late)
  }

  #send(deliveries: readonly Delivery[]): number {
    const { subscription } = this
    if (this.#deadLetters.length === 0) return subscription?.ack(deliveries) ?? 0
    const isDead = new Set(this.#deadLetters.splice(0))
    const dead = deliveries.filter((delivery) => isDead.has(delivery))
    const others = deliveries.filter((delivery) => !isDead.has(delivery))
    return (subscription?.reject?.(dead, MISMATCH) ?? 0) + (subscription?.ack(others) ?? 0)
  }
}
