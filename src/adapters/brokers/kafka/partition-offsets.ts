/**
 * Partition offsets: the offsets of one partition, for as long as this consumer owns it.
 *
 * Handlers finish in any order, and transactions and compaction leave gaps. So the position to commit is the first delivered
 * offset that is not acknowledged, never a count.
 *
 * @module
 */

import type { IncomingRecord, TopicPartition } from './client.ts'
import { FetchBuffer } from './fetch-buffer.ts'

/** How many times `prefetch` records a partition is read carefully after a crash. */
const CAREFUL_WINDOWS = 100

export const partName = ({ topic, partition }: TopicPartition): string => `${topic}/${partition}`

export class Partition implements TopicPartition {
  readonly topic: string
  readonly partition: number
  /** Set when the partition is revoked. */
  isGone = false
  readonly buffer: FetchBuffer = new FetchBuffer()
  /** Set while the client does not fetch it: the size of the buffer at which it goes on. */
  resumeAtBytes: number | undefined
  /** The group's offset when the partition was assigned; negative if that is unknown. */
  readonly assignedAt: number
  #isStarted = false
  /** Delivered and not acknowledged, in ascending order. */
  readonly #open = new Set<number>()
  #next = -1
  #committed = -1
  #prefetch = 0
  #suspectsLeft = 0
  #carefulLeft = 0
  /** Delivered while careful, and not yet committed. */
  #uncommitted: number[] = []

  constructor({ topic, partition }: TopicPartition, assignedAt = -1) {
    this.assignedAt = assignedAt
    this.topic = topic
    this.partition = partition
  }

  get isStarted(): boolean {
    return this.#isStarted
  }

  /** How many records are delivered and not acknowledged. */
  get open(): number {
    return this.#open.size
  }

  /** No record before this offset is expected from the client any more. */
  get next(): number {
    return this.#next
  }

  /**
   * Commits usually lag behind, so a record that kills its process may lie far beyond the suspects. A careful partition stays
   * within `prefetch` records of its committed offset, and after the next crash that record is among them.
   */
  get isCareful(): boolean {
    return this.#carefulLeft > 0
  }

  get hasRoom(): boolean {
    return !this.isCareful || this.#uncommitted.length < this.#prefetch
  }

  /** The position to commit; undefined if Kafka has it. */
  get due(): number | undefined {
    const [position = Number(this.buffer.first?.offset ?? this.#next)] = this.#open
    return position > this.#committed ? position : undefined
  }

  start(hasCrashed: boolean, prefetch: number): void {
    this.#isStarted = true
    this.#prefetch = prefetch
    this.#suspectsLeft = hasCrashed ? prefetch : 0
    this.#carefulLeft = hasCrashed ? CAREFUL_WINDOWS * prefetch : 0
  }

  fetched(records: readonly IncomingRecord[]): void {
    this.buffer.add(records)
    this.pass(Number(records.at(-1)?.offset ?? -1) + 1)
  }

  /** @returns Whether the record may have crashed an earlier owner. */
  deliver(offset: number): boolean {
    this.#open.add(offset)
    this.pass(offset + 1)
    if (!this.isCareful) return false
    this.#uncommitted.push(offset)
    this.#carefulLeft -= 1
    this.#suspectsLeft -= 1
    return this.#suspectsLeft >= 0
  }

  pass(position: number): void {
    this.#next = Math.max(this.#next, position)
  }

  acknowledge(offset: number): void {
    this.#open.delete(offset)
  }

  committed(position: number): void {
    this.#committed = Math.max(this.#committed, position)
    this.#uncommitted = this.#uncommitted.filter((offset) => offset >= position)
  }
}
