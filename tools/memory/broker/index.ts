/**
 * In-process broker: the shortest readable reference of the broker contract, for tests and for the demo on a
 * machine without RabbitMQ. It keeps nothing when the process ends.
 *
 * Its faults are public methods, so a relay or consumer can be tested against broker failures without a network.
 *
 * @module
 */

import { Buffer } from 'node:buffer'
import type {
  Broker,
  OutgoingMessage,
  Publisher,
  PublisherOptions,
  PublishResult,
  Source,
} from '../../../src/contracts/broker/contract.ts'
import { soon } from '../../../src/shared/fake-timer-safe-waits.ts'
import { MemoryLink } from './link.ts'
import { MemoryPublisher } from './publisher.ts'
import { MemorySource } from './source.ts'
import { DEAD_SUFFIX, limitOption, MemoryQueue, type MemoryQueueOptions } from './topology.ts'

export type { MemoryQueueOptions } from './topology.ts'

export interface MemoryBrokerOptions {
  /** Largest payload of a message, bytes; larger ones are `invalid`. Default: no limit. */
  readonly messageBytesMax?: number | undefined
}

export class MemoryBroker implements Broker {
  readonly name = 'memory'
  readonly #bytesMax: number
  readonly #link = new MemoryLink()
  readonly #queues = new Map<string, MemoryQueue>()
  readonly #unroutable = new Set<string>()
  #refusals: string[] = []

  constructor(options: MemoryBrokerOptions = {}) {
    this.#bytesMax = limitOption('memoryBroker: messageBytesMax', options.messageBytesMax)
  }

  /** Declares a queue, or adds topics to an existing one. */
  queue(name: string, options: MemoryQueueOptions): MemoryQueue {
    const known = this.#queues.get(name)
    if (known !== undefined) {
      for (const topic of options.topics) known.bind(topic)
      return known
    }
    const queue = new MemoryQueue(name, options)
    this.#queues.set(name, queue)
    return queue
  }

  /**
   * Returns the queue as a source for a consumer. `NAME.dead` has the messages that consumers of `NAME` have rejected.
   *
   * @throws {TypeError} The queue was not declared.
   */
  source(name: string): Source {
    const owner = name.endsWith(DEAD_SUFFIX) ? this.#queues.get(name.slice(0, -DEAD_SUFFIX.length)) : undefined
    const queue = this.#queues.get(name) ?? owner?.deadLetters
    if (queue === undefined) throw new TypeError(`memory broker: there is no queue "${name}"; declare it with queue()`)
    return new MemorySource(this.#link, queue, (options) => this.openPublisher(options))
  }

  openPublisher(options: PublisherOptions): Publisher {
    return new MemoryPublisher(this.#link, (message) => this.#route(message), options)
  }

  /** Refuses the next `count` messages. */
  nackNext(count = 1, reason = 'nacked by a test'): void {
    for (let index = 0; index < count; index += 1) this.#refusals.push(reason)
  }

  /** Returns messages with this topic as unroutable, until called with `false`. */
  unroutable(topic: string, on = true): void {
    if (on) this.#unroutable.add(topic)
    else this.#unroutable.delete(topic)
  }

  /** Drops every connection. New ones work soon after. */
  disconnect(reason = 'disconnected by a test'): void {
    this.outage(reason)
    soon(() => this.recover())
  }

  /** Drops every connection and refuses new ones until `recover`. */
  outage(reason = 'outage made by a test'): void {
    this.#link.set({ kind: 'closed', reason })
  }

  /** Blocks publishing until `recover`, as a memory alarm of RabbitMQ does. Consumers continue. */
  block(reason = 'blocked by a test'): void {
    this.#link.set({ kind: 'blocked', reason })
  }

  /** Ends an outage or a block. */
  recover(): void {
    if (this.#link.state.kind !== 'open') this.#link.set({ kind: 'open' })
  }

  /** Delays confirmations until called with `false`. Messages still arrive. */
  holdConfirms(on = true): void {
    this.#link.hold(on)
  }

  #route(message: OutgoingMessage): PublishResult {
    const bytes = Buffer.byteLength(message.payload)
    if (bytes > this.#bytesMax) {
      return { kind: 'invalid', reason: `payload of ${bytes} bytes is over the broker's limit of ${this.#bytesMax}` }
    }
    const refusal = this.#refusals.shift()
    if (refusal !== undefined) return { kind: 'refused', reason: refusal }
    const takes = (queue: MemoryQueue) =>
      message.queue === undefined ? queue.takes(message.topic) : queue.name === message.queue
    const queues = this.#unroutable.has(message.topic) ? [] : [...this.#queues.values()].filter(takes)
    if (queues.length === 0) {
      return { kind: 'returned', reason: message.queue === undefined ? 'no queue takes this topic' : 'no such queue' }
    }
    const full = queues.find((queue) => queue.isFull)
    if (full !== undefined) return { kind: 'refused', reason: `queue ${full.name} is full` }
    for (const queue of queues) queue.push(message)
    return { kind: 'confirmed' }
  }
}

/**
 * Creates a broker in this process. It has no queues: a message is unroutable until `queue()` declares one for its
 * topic.
 */
export function memoryBroker(options: MemoryBrokerOptions = {}): MemoryBroker {
  return new MemoryBroker(options)
}
