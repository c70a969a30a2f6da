/**
 * Native: the facts that Confluent's consumer keeps to itself. Only this file uses its private members. With a version that lacks
 * them, errors stay in its log, markers count as lag, and deleted records are only noticed at a connect.
 *
 * @module
 */

import type { Batch, Membership, Position, TopicPartition } from './client.ts'
import { partName } from './partition.ts'
import { kafkaReason } from './trouble.ts'

interface At extends TopicPartition {
  readonly offset: number
}

export interface NativeConsumer {
  consume?(count: number, done: (error: unknown, records?: readonly At[]) => void): void
  on?(event: 'partition.eof', listener: (end: At) => void): unknown
  /** From the last answer to a fetch, without a request. */
  getWatermarkOffsets?(topic: string, partition: number): { readonly lowOffset?: number }
}

/** The client sizes its cache by the pace of `take`, which is high while a backlog fills. A pause throws that cache away. */
const CACHE_RECORDS_MAX = 1_000

export class Native {
  readonly #membership: Membership
  #consumer: NativeConsumer | undefined
  /** For each partition, its last record in the client's cache. */
  readonly #cached: Map<string, number> = new Map()
  /** An end is announced while records before it are still in that cache. */
  readonly #ends: Map<string, Position> = new Map()

  constructor(membership: Membership) {
    this.#membership = membership
  }

  follow(consumer: NativeConsumer | undefined): void {
    const consume = consumer?.consume?.bind(consumer)
    if (consumer === undefined || consume === undefined) return
    this.#consumer = consumer
    consumer.on?.('partition.eof', (end) => this.#ends.set(partName(end), { ...end, offset: String(end.offset) }))
    consumer.consume = (count, done) =>
      consume(Math.min(count, CACHE_RECORDS_MAX), (error, records) => {
        // The client only logs the errors of fetching and joining, such as a missing right, and then looks like an idle consumer.
        if (error) this.#membership.session.lose(kafkaReason(error))
        for (const record of records ?? []) this.#cached.set(partName(record), record.offset)
        for (const part of this.#ends.keys()) this.#passEnd(part)
        done(error, records)
      })
  }

  /** The oldest offset that the partition has. */
  lowOf({ topic, partition }: TopicPartition): number | undefined {
    try {
      return this.#consumer?.getWatermarkOffsets?.(topic, partition).lowOffset
    } catch {
      return undefined
    }
  }

  taken(batch: Batch): void {
    const part = partName(batch)
    if (Number(batch.messages.at(-1)?.offset) >= (this.#cached.get(part) ?? 0)) this.#cached.delete(part)
    this.#passEnd(part)
  }

  assigned(partitions: readonly TopicPartition[]): void {
    for (const part of partitions.map(partName)) {
      this.#cached.delete(part)
      this.#ends.delete(part)
    }
  }

  #passEnd(part: string): void {
    const end = this.#ends.get(part)
    if (end === undefined || this.#cached.has(part)) return
    this.#ends.delete(part)
    void this.#membership.passed(end, this.lowOf(end))
  }
}
