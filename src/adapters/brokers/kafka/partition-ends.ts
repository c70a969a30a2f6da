/**
 * Partition ends: they stand in for the id of a topic where the broker has none. Each look notes where the partitions end, and each
 * commit carries that.
 *
 * In one log, the first offset after the time of a look never falls. So a new log with fewer old records is certain.
 * One with more cannot be told from records that were added with old timestamps. Both are reported.
 *
 * @module
 */

import { optional, type PartitionOffsets, withAdmin } from './admin.ts'
import type { Admin, TopicPartition } from './client.ts'
import { type End, parseMetadata } from './commit-metadata.ts'
import type { LostRecords } from './lost-records.ts'
import type { SourceSettings } from './options.ts'
import { offsetsAt, steadyOffsetsAt } from './start-offset.ts'

/** For records on their way, and for clocks that differ. */
const OLD_AFTER_MS = 60_000

interface KnownEnd extends End {
  readonly partition: number
  /** Compaction may have removed the records before the group's offset. */
  readonly committed?: number
}

interface Change {
  readonly hasFallen: boolean
  readonly hasOldRecords: boolean
}

export class PartitionEnds {
  readonly #settings: SourceSettings
  readonly #ends: Map<string, readonly KnownEnd[]> = new Map()
  /** Some producers always set old timestamps, so each topic is reported once. */
  readonly #withOldRecords: Set<string> = new Set()

  constructor(settings: SourceSettings) {
    this.#settings = settings
  }

  /** For a commit. */
  of({ topic, partition }: TopicPartition): End | undefined {
    return this.#ends.get(topic)?.find((end) => end.partition === partition)
  }

  learn(commits: readonly PartitionOffsets[]): void {
    for (const { topic, partition, offset, metadata } of commits.filter((one) => !this.#ends.has(one.topic))) {
      const { end } = parseMetadata(metadata)
      if (end === undefined) continue
      this.#ends.set(topic, [...(this.#ends.get(topic) ?? []), { ...end, partition, committed: offset }])
    }
  }

  /** False if Kafka did not answer. The old ends stay until the report is stored. */
  async compare(topics: readonly string[], lostRecords: LostRecords, signal: AbortSignal): Promise<boolean> {
    for (const topic of new Set(topics)) {
      // In this order, so that a topic that is created again between the two shows now.
      const look = async (admin: Admin) => ({
        ends: await endsNow(admin, topic),
        ...(await changeSince(admin, topic, this.#ends.get(topic) ?? [])),
      })
      const seen = await optional(() => withAdmin(this.#settings, signal, look))
      if (seen === undefined) return false
      if (seen.hasFallen) await lostRecords.reportOtherTopic(topic)
      else if (seen.hasOldRecords && !this.#withOldRecords.has(topic)) await lostRecords.reportOldRecords(topic)
      if (signal.aborted) return false
      if (seen.hasOldRecords) this.#withOldRecords.add(topic)
      this.#ends.set(topic, seen.ends)
    }
    return true
  }
}

async function endsNow(admin: Admin, topic: string): Promise<KnownEnd[]> {
  const atMs = Date.now() + 1
  const offsets = Object.entries(await steadyOffsetsAt(admin, topic, atMs))
  return offsets.flatMap(([partition, offset]) => (offset > 0 ? [{ partition: Number(partition), offset, atMs }] : []))
}

async function changeSince(admin: Admin, topic: string, ends: readonly KnownEnd[]): Promise<Change> {
  const lows = ends.length === 0 ? [] : await admin.fetchTopicOffsets(topic)
  const lowOf = (partition: number) => Number(lows.find((one) => one.partition === partition)?.low ?? 0)
  let [hasFallen, hasOldRecords] = [false, false]
  for (const atMs of new Set(ends.map((end) => end.atMs))) {
    const since = await offsetsAt(admin, topic, atMs)
    const recent = await steadyOffsetsAt(admin, topic, atMs - OLD_AFTER_MS)
    for (const { partition, offset, committed = 0 } of ends.filter((end) => end.atMs === atMs)) {
      hasFallen ||= (since[partition] ?? offset) < offset
      hasOldRecords ||= (recent[partition] ?? 0) > Math.max(offset, committed, lowOf(partition))
    }
  }
  return { hasFallen, hasOldRecords }
}
