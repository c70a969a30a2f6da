/**
 * Partition ends: they stand in for the id of a topic where the broker has none. Each look notes where the partitions end, and each
 * commit carries that.
 *
 * In one log, the first offset after the time of a look never falls. So a new log with fewer old records is certain, and is reported.
 * One with more looks like records that were added with old timestamps, and is a warning.
 *
 * @module
 */

import type { Session } from '../kit/reconnecting-link.ts'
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
  async compare(topics: readonly string[], lostRecords: LostRecords, session: Session): Promise<boolean> {
    for (const topic of new Set(topics)) {
      // In this order, so that a topic that is created again between the two shows now.
      const look = async (admin: Admin) => ({
        ends: await endsNow(admin, topic),
        ...(await changeSince(admin, topic, this.#ends.get(topic) ?? [])),
      })
      const seen = await optional(() => withAdmin(this.#settings, session.signal, look))
      if (seen?.hasFallen === true) await lostRecords.reportOtherTopic(topic)
      else if (seen?.hasOldRecords === true) session.warn(`old records ${topic}`, this.#warningOf(topic))
      if (seen === undefined || session.signal.aborted) return false
      this.#ends.set(topic, seen.ends)
    }
    return true
  }

  #warningOf(topic: string): string {
    const cause = `Topic "${topic}" may have been created again: the broker gives no topic ids, and records were added with old timestamps, or compacted`
    return `${cause}. If it was, reset group "${this.#settings.group}" to the oldest record: marks skip the applied ones. Use a broker with topic ids, or set message.timestamp.type to LogAppendTime.`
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
