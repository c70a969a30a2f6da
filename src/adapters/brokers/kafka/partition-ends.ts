/**
 * Partition ends: they stand in for the id of a topic where the broker has none. Each look notes where the partitions end, and each
 * commit carries that.
 *
 * In one log, the first offset after the time of a look never falls. So a new log with fewer old records is certain.
 * One with more looks like records that were added with old timestamps. Both are reported, unless a known record shows that the
 * log is the same.
 *
 * @module
 */

import { optional, type PartitionOffsets, withAdmin } from './admin.ts'
import type { Admin, Batch, TopicPartition } from './client.ts'
import { type End, type KnownRecord, parseMetadata } from './commit-metadata.ts'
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

interface Look {
  readonly ends: readonly KnownEnd[]
  readonly topicIs: 'same' | 'new' | 'maybe-new'
}

export class PartitionEnds {
  readonly #settings: SourceSettings
  readonly #ends: Map<string, readonly KnownEnd[]> = new Map()
  /** By topic: the latest timestamp among the records that were fetched since the last look. */
  readonly #latest: Map<string, number> = new Map()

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

  fetched({ topic, messages }: Batch): void {
    let latest = this.#latest.get(topic) ?? 0
    for (const { timestamp } of messages) latest = Math.max(latest, Number(timestamp))
    this.#latest.set(topic, latest)
  }

  /** False if Kafka did not answer. The old ends stay until the report is stored. */
  async compare(topics: readonly string[], lostRecords: LostRecords, signal: AbortSignal): Promise<boolean> {
    for (const topic of new Set(topics)) {
      const latest = this.#latest.get(topic) ?? 0
      this.#latest.delete(topic)
      const ask = (admin: Admin) => look(admin, topic, this.#ends.get(topic) ?? [], latest)
      const seen = await optional(() => withAdmin(this.#settings, signal, ask))
      if (seen === undefined) return false
      if (seen.topicIs === 'new') await lostRecords.reportOtherTopic(topic)
      if (seen.topicIs === 'maybe-new') await lostRecords.reportOldRecords(topic)
      if (signal.aborted) return false
      this.#ends.set(topic, seen.ends)
    }
    return true
  }
}

async function look(admin: Admin, topic: string, all: readonly KnownEnd[], latest: number): Promise<Look> {
  // Commits can be from many looks. Comparing with each of them could take longer than a look may.
  const lastMs = Math.max(...all.map(({ atMs }) => atMs))
  const before = all.filter(({ atMs }) => atMs === lastMs)
  const known = before[0]?.record
  // The present comes first, so that a topic that is created again meanwhile shows in the comparison.
  const now = await endsNow(admin, topic)
  const found = latest > 0 ? await findRecord(admin, topic, latest) : undefined
  const state = known === undefined ? undefined : await stateOfRecord(admin, topic, known)
  const kept = state === 'present' ? known : undefined
  const ends = now.map((end) => ({ ...end, record: found ?? kept }))

  if (before.length === 0) return { ends, topicIs: 'same' }
  const since = await offsetsAt(admin, topic, lastMs)
  if (before.some(({ partition, offset }) => (since[partition] ?? offset) < offset)) return { ends, topicIs: 'new' }
  // Offset 0 proves nothing: a producer that gives all records one timestamp has it there in each new topic too.
  if (kept !== undefined && kept.offset > 0) return { ends, topicIs: 'same' }
  const isInDoubt = state === 'missing' || (await hasOldRecords(admin, topic, before, lastMs))
  return { ends, topicIs: isInDoubt ? 'maybe-new' : 'same' }
}

async function endsNow(admin: Admin, topic: string): Promise<KnownEnd[]> {
  const atMs = Date.now() + 1
  const offsets = Object.entries(await steadyOffsetsAt(admin, topic, atMs))
  return offsets.flatMap(([partition, offset]) => (offset > 0 ? [{ partition: Number(partition), offset, atMs }] : []))
}

/** Whether records after these ends are older than the look that has noted them. */
async function hasOldRecords(admin: Admin, topic: string, ends: readonly KnownEnd[], atMs: number): Promise<boolean> {
  const lows = await admin.fetchTopicOffsets(topic)
  const lowOf = (partition: number) => Number(lows.find((one) => one.partition === partition)?.low ?? 0)
  const recent = await steadyOffsetsAt(admin, topic, atMs - OLD_AFTER_MS)
  return ends.some(
    ({ partition, offset, committed = 0 }) => (recent[partition] ?? 0) > Math.max(offset, committed, lowOf(partition)),
  )
}

/**
 * A record that the consumer has read, and that Kafka finds by its timestamp. While it is at its offset, the topic is the
 * same one, however old the timestamps of later records are.
 *
 * @returns Undefined if an earlier record has a later timestamp, because Kafka then finds that one.
 */
async function findRecord(admin: Admin, topic: string, timestamp: number): Promise<KnownRecord | undefined> {
  const all = await recordsAt(admin, topic, timestamp)
  return all.toSorted((one, other) => other.offset - one.offset)[0]
}

/** `missing`: the topic is new, or compaction has removed the record. Retention has removed a `deleted` one. */
async function stateOfRecord(
  admin: Admin,
  topic: string,
  { partition, offset, timestamp }: KnownRecord,
): Promise<'present' | 'missing' | 'deleted'> {
  const all = await recordsAt(admin, topic, timestamp)
  if (all.some((one) => one.partition === partition && one.offset === offset)) return 'present'
  const lows = await admin.fetchTopicOffsets(topic)
  return lows.some((one) => one.partition === partition && Number(one.low) > offset) ? 'deleted' : 'missing'
}

async function recordsAt(admin: Admin, topic: string, timestamp: number): Promise<KnownRecord[]> {
  // In this order: without such a record both answers are the end, which may grow between them.
  const later = await offsetsAt(admin, topic, timestamp + 1)
  return Object.entries(await offsetsAt(admin, topic, timestamp))
    .map(([partition, offset]) => ({ partition: Number(partition), offset, timestamp }))
    .filter(({ partition, offset }) => offset < (later[partition] ?? 0))
}
