/**
 * Source of the in-process broker: one queue, bounded by prefetch, settled only on the link that delivered.
 *
 * @module
 */

import { ConditionWaiters } from '../../../src/contracts/broker/condition-waiters.ts'
import type {
  ConnectionState,
  Delivery,
  Depth,
  Publisher,
  PublisherOptions,
  Source,
  Subscription,
  SubscriptionOptions,
} from '../../../src/contracts/broker/contract.ts'
import type { MemoryLink } from './link.ts'
import type { MemoryQueue, QueueConsumer, QueuedMessage } from './topology.ts'

export class MemorySource implements Source {
  readonly name: string
  readonly brokerName = 'memory'
  readonly client: object
  readonly openReplies: (options: PublisherOptions) => Publisher
  readonly #link: MemoryLink
  readonly #queue: MemoryQueue

  constructor(link: MemoryLink, queue: MemoryQueue, openReplies: MemorySource['openReplies']) {
    this.openReplies = openReplies
    this.name = queue.name
    this.client = queue
    this.#link = link
    this.#queue = queue
  }

  async subscribe(options: SubscriptionOptions, signal: AbortSignal): Promise<Subscription> {
    const gate = new ConditionWaiters()
    const unwatch = this.#link.watch(() => gate.wake())
    try {
      await gate.until(() => this.#link.state.kind !== 'closed', signal)
    } finally {
      unwatch()
    }
    return new MemorySubscription(this.#link, this.#queue, options)
  }

  async depth(signal: AbortSignal): Promise<Depth> {
    signal.throwIfAborted()
    const { state } = this.#link
    if (state.kind === 'closed') throw new Error(state.reason)
    return this.#queue.depth
  }
}

class MemorySubscription implements Subscription, QueueConsumer {
  readonly #link: MemoryLink
  readonly #queue: MemoryQueue
  readonly #options: SubscriptionOptions
  readonly #unwatch: () => void
  readonly #unsettled = new Map<Delivery, QueuedMessage>()
  #flow: 'running' | 'paused' | 'stopped' | 'closed' = 'running'

  constructor(link: MemoryLink, queue: MemoryQueue, options: SubscriptionOptions) {
    this.#link = link
    this.#queue = queue
    this.#options = options
    this.#unwatch = link.watch((state) => this.#onState(state))
    if (options.startsPaused === true) this.#flow = 'paused'
    queue.addConsumer(this)
  }

  get state(): ConnectionState {
    return this.#flow === 'closed' ? { kind: 'closed', reason: 'closed by its user' } : this.#link.state
  }

  get hasRoom(): boolean {
    return (
      this.#flow === 'running' && this.#link.state.kind !== 'closed' && this.#unsettled.size < this.#options.prefetch
    )
  }

  take(queued: QueuedMessage): void {
    const delivery = deliveryOf(queued, this.#queue.name)
    this.#unsettled.set(delivery, queued)
    this.#options.onDelivery(delivery)
  }

  ack(deliveries: readonly Delivery[]): number {
    const ours = this.#withdraw(deliveries)
    for (const queued of ours) this.#queue.settle(queued)
    return ours.length
  }

  release(deliveries: readonly Delivery[]): number {
    const ours = this.#withdraw(deliveries)
    this.#queue.putBack(ours)
    return ours.length
  }

  reject(deliveries: readonly Delivery[]): number {
    const ours = this.#withdraw(deliveries)
    for (const queued of ours) {
      this.#queue.settle(queued)
      this.#queue.deadLetters.push(queued.message)
    }
    return ours.length
  }

  async pause(): Promise<void> {
    if (this.#flow === 'running') this.#flow = 'paused'
  }

  async resume(): Promise<void> {
    if (this.#flow !== 'paused') return
    this.#flow = 'running'
    this.#queue.dispatch()
  }

  async stop(): Promise<void> {
    if (this.#flow !== 'closed') this.#flow = 'stopped'
  }

  async close(): Promise<void> {
    if (this.#flow === 'closed') return
    this.#flow = 'closed'
    this.#unwatch()
    this.#queue.removeConsumer(this)
    this.release([...this.#unsettled.keys()])
  }

  #onState(state: ConnectionState): void {
    if (state.kind === 'closed') {
      const lost = [...this.#unsettled.keys()]
      this.release(lost)
      this.#options.onState?.(state)
      if (lost.length > 0) this.#options.onLost?.(lost)
      return
    }
    this.#options.onState?.(state)
    this.#queue.dispatch()
  }

  #withdraw(deliveries: readonly Delivery[]): QueuedMessage[] {
    const ours: QueuedMessage[] = []
    for (const delivery of deliveries) {
      const queued = this.#unsettled.get(delivery)
      if (queued !== undefined && this.#unsettled.delete(delivery)) ours.push(queued)
    }
    return ours
  }
}

/** The delivery of a queued message. It has only the sender's headers. */
function deliveryOf(queued: QueuedMessage, queue: string): Delivery {
  const { message } = queued
  return {
    body: queued.body,
    headers: message.headers,
    messageId: message.id,
    contentType: message.contentType,
    type: message.topic,
    topic: message.topic,
    source: queue,
    redelivered: queued.deliveryCount > 0,
    deliveryCount: queued.deliveryCount,
    sentAtMs: message.createdAtMs,
    orderingKey: message.orderingKey ?? undefined,
    replyTo: message.replyTo,
    correlationId: message.correlationId,
  }
}
