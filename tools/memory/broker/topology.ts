/**
 * Queues and routing of the in-process broker.
 *
 * A queue keeps its messages in the order of arrival. A message that comes back (released, or its consumer's
 * connection is gone) returns to its old place, marked redelivered.
 *
 * @module
 */

import { Buffer } from 'node:buffer'
import type { Depth, OutgoingMessage } from '../../../src/contracts/broker/contract.ts'
import { soon } from '../../../src/shared/fake-timer-safe-waits.ts'

export const DEAD_SUFFIX = '.dead'

/** A message in a queue. */
export interface QueuedMessage {
  /** Position in the queue. */
  readonly position: number
  readonly message: OutgoingMessage
  readonly body: Uint8Array
  /** How many times it was delivered without being acknowledged. */
  deliveryCount: number
}

/** Takes messages while it has a free slot. */
export interface QueueConsumer {
  readonly hasRoom: boolean
  take(queued: QueuedMessage): void
}

export interface MemoryQueueOptions {
  /** Topics of this queue, by exact name; `'#'` takes all. */
  readonly topics: readonly string[]
  /** Largest number of messages in the queue; further ones are refused. Default: no limit. */
  readonly lengthMax?: number | undefined
}

/** @throws {TypeError} The limit is NaN, which no size would ever exceed. */
export function limitOption(where: string, limit: number | undefined): number {
  if (Number.isNaN(limit)) throw new TypeError(`${where} must be a number, got NaN`)
  return limit ?? Number.POSITIVE_INFINITY
}

export class MemoryQueue {
  readonly name: string
  readonly #topics: Set<string>
  readonly #lengthMax: number
  #ready: QueuedMessage[] = []
  readonly #taken = new Set<QueuedMessage>()
  readonly #consumers: QueueConsumer[] = []
  #positions = 0
  #scheduled = false
  #deadLetters: MemoryQueue | undefined

  constructor(name: string, options: MemoryQueueOptions) {
    this.name = name
    this.#topics = new Set(options.topics)
    this.#lengthMax = limitOption('memory broker: lengthMax', options.lengthMax)
  }

  /** Messages in the queue, including those that a consumer has not acknowledged yet. */
  get length(): number {
    return this.#ready.length + this.#taken.size
  }

  get isFull(): boolean {
    return this.length >= this.#lengthMax
  }

  get depth(): Depth {
    const deadLetters = this.#deadLetters?.length ?? 0
    return {
      ready: this.#ready.length,
      unacknowledged: this.#taken.size,
      consumers: this.#consumers.length,
      deadLetters,
    }
  }

  /** The queue `NAME.dead`, which gets the messages that a consumer rejects. */
  get deadLetters(): MemoryQueue {
    this.#deadLetters ??= new MemoryQueue(`${this.name}${DEAD_SUFFIX}`, { topics: [] })
    return this.#deadLetters
  }

  takes(topic: string): boolean {
    return this.#topics.has(topic) || this.#topics.has('#')
  }

  /** Adds a topic to this queue, or removes it. */
  bind(topic: string, bound = true): void {
    if (bound) this.#topics.add(topic)
    else this.#topics.delete(topic)
  }

  push(message: OutgoingMessage): void {
    this.#positions += 1
    const body = Buffer.from(message.payload)
    this.#ready.push({ position: this.#positions, message, body, deliveryCount: 0 })
    this.dispatch()
  }

  addConsumer(consumer: QueueConsumer): void {
    this.#consumers.push(consumer)
    this.dispatch()
  }

  removeConsumer(consumer: QueueConsumer): void {
    const index = this.#consumers.indexOf(consumer)
    if (index >= 0) this.#consumers.splice(index, 1)
  }

  settle(queued: QueuedMessage): void {
    this.#taken.delete(queued)
    this.dispatch()
  }

  putBack(returned: readonly QueuedMessage[]): void {
    for (const queued of returned) {
      this.#taken.delete(queued)
      queued.deliveryCount += 1
    }
    this.#ready = [...returned, ...this.#ready].sort((one, other) => one.position - other.position)
    this.dispatch()
  }

  /** Delivers waiting messages, soon after the current event. */
  dispatch(): void {
    if (this.#scheduled) return
    this.#scheduled = true
    soon(() => {
      this.#scheduled = false
      while (this.#ready.length > 0) {
        const consumer = this.#consumers.find((candidate) => candidate.hasRoom)
        const queued = consumer === undefined ? undefined : this.#ready.shift()
        if (consumer === undefined || queued === undefined) return
        this.removeConsumer(consumer)
        this.#consumers.push(consumer)
        this.#taken.add(queued)
        consumer.take(queued)
      }
    })
  }
}
