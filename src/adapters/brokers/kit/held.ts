/**
 * Held: the deliveries of a subscription that are neither settled nor lost. Each leaves exactly once.
 *
 * @module
 */

import type { Delivery, SubscriptionOptions } from '../../../contracts/broker/contract.ts'
import { callApart } from './reason.ts'

/** @typeParam Handle - What the client needs to settle a delivery. */
export class Held<Handle> {
  readonly #options: SubscriptionOptions
  /** In the order of arrival. */
  readonly #handles = new Map<Delivery, Handle>()
  /** Arrived during a pause or after the stop, and unknown to the consumer. */
  readonly #withheld = new Set<Delivery>()
  #flow: 'running' | 'paused' | 'stopped' = 'running'

  constructor(options: SubscriptionOptions) {
    this.#options = options
  }

  get flow(): 'running' | 'paused' | 'stopped' {
    return this.#flow
  }

  get handles(): ReadonlyMap<Delivery, Handle> {
    return this.#handles
  }

  /** Gives the delivery to the consumer, at once or when the subscription resumes. */
  add(delivery: Delivery, handle: Handle): void {
    this.#handles.set(delivery, handle)
    // While `resume` hands on earlier deliveries, this one goes after them.
    if (this.#flow === 'running' && this.#withheld.size === 0) callApart(this.#options.onDelivery, delivery)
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
    for (const delivery of this.#withheld) {
      if (this.flow !== 'running') return
      this.#withheld.delete(delivery)
      callApart(this.#options.onDelivery, delivery)
    }
  }

  stop(): void {
    this.#flow = 'stopped'
  }
}
