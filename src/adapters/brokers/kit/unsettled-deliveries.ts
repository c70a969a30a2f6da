/**
 * Unsettled deliveries: those of a subscription that are neither settled nor lost. Each leaves exactly once.
 *
 * @module
 */

import type { Delivery, SubscriptionOptions } from '../../../contracts/broker/contract.ts'
import { callApart } from './error-text.ts'

/**
 * Tracks the deliveries that a subscription has received, until each is settled or lost.
 *
 * @typeParam Handle - What the client needs to settle a delivery.
 */
export class Held<Handle> {
  readonly #options: SubscriptionOptions
  readonly #limit: () => number
  /** In the order of arrival. */
  readonly #handles = new Map<Delivery, Handle>()
  /** Arrived during a pause, beyond the limit or after the stop, and unknown to the consumer. */
  readonly #withheld = new Set<Delivery>()
  #flow: 'running' | 'paused' | 'stopped' = 'running'

  /** @param limit - How many deliveries the consumer may have. Call `handOn` when it may take more. Default: any number. */
  constructor(options: SubscriptionOptions, limit: () => number = () => Number.POSITIVE_INFINITY) {
    this.#options = options
    this.#limit = limit
    if (options.startsPaused === true) this.pause()
  }

  get flow(): 'running' | 'paused' | 'stopped' {
    return this.#flow
  }

  get handles(): ReadonlyMap<Delivery, Handle> {
    return this.#handles
  }

  get withheld(): ReadonlySet<Delivery> {
    return this.#withheld
  }

  /** Gives the delivery to the consumer, at once or when the subscription resumes. */
  add(delivery: Delivery, handle: Handle): void {
    // While `resume` hands on earlier deliveries, this one goes after them.
    const isNext = this.#withheld.size === 0 && this.#mayHandOn()
    this.#handles.set(delivery, handle)
    if (isNext) callApart(this.#options.onDelivery, delivery)
    else this.#withheld.add(delivery)
  }

  /** Removes deliveries to settle them, and returns the handles of those that were still held. */
  take(deliveries: Iterable<Delivery>): Handle[] {
    const handles: Handle[] = []
    for (const delivery of deliveries) {
      const handle = this.#handles.get(delivery) as Handle
      if (this.#handles.delete(delivery)) handles.push(handle)
      if (this.#withheld.size > 0) this.#withheld.delete(delivery)
    }
    return handles
  }

  /** The broker will deliver these again, so the consumer must not start them. Default: all. */
  lose(deliveries: Iterable<Delivery> = this.#handles.keys()): void {
    const lost = [...deliveries].filter((one) => this.#handles.delete(one) && !this.#withheld.delete(one))
    if (lost.length > 0) callApart(this.#options.onLost, lost)
  }

  pause(): void {
    if (this.#flow === 'running') this.#flow = 'paused'
  }

  resume(): void {
    if (this.#flow !== 'paused') return
    this.#flow = 'running'
    this.handOn()
  }

  handOn(): void {
    for (const delivery of this.#withheld) {
      if (!this.#mayHandOn()) return
      this.#withheld.delete(delivery)
      callApart(this.#options.onDelivery, delivery)
    }
  }

  stop(): void {
    this.#flow = 'stopped'
  }

  #mayHandOn(): boolean {
    return this.#flow === 'running' && this.#handles.size - this.#withheld.size < this.#limit()
  }
}
