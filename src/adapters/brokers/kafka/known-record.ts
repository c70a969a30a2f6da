/**
 * Known record: a record that the consumer has read, and that Kafka finds by its timestamp. While it is at its offset, the topic is the
 * same one, however old the timestamps of later records are.
 *
 * @module
 */

import type { Admin } from './client.ts'
import type { KnownRecord } from './commit-metadata.ts'
import { offsetsAt } from './start-offset.ts'

/** Undefined if an earlier record has a later timestamp, because Kafka then finds that one. */
export async function findRecord(admin: Admin, topic: string, timestamp: number): Promise<KnownRecord | undefined> {
  const all = await recordsAt(admin, topic, timestamp)
  return all.toSorted((one, other) => other.offset - one.offset)[0]
}

/** `missing`: the topic is new, or compaction has removed the record. Retention has removed a `deleted` one. */
export async function stateOfRecord(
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
