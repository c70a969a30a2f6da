/**
 * Lost while offline: the records that a group has lost while it had no consumer. Before it joins, a reader compares the group's offsets
 * with the ends of the partitions, and with the copy in the database.
 *
 * @module
 */

import type { PartPositions } from '../../../contracts/broker/contract.ts'
import { askOffsets, hasNoConsumers, type PartitionOffsets } from './admin.ts'
import type { LostRecords } from './lost-records.ts'
import type { SourceSettings } from './options.ts'

interface Group {
  readonly settings: SourceSettings
  readonly lostRecords: LostRecords
  /** By topic. */
  readonly copies: ReadonlyMap<string, PartPositions>
}

/** Resolves after the reports are stored, with the offsets that it has compared. */
export async function reportLostWhileOffline(group: Group, signal: AbortSignal): Promise<readonly PartitionOffsets[]> {
  const { settings, lostRecords, copies } = group
  const readBefore = [...copies].flatMap(([topic, all]) => (Object.values(all).some((at) => at > 0) ? [topic] : []))
  const all = await askOffsets(settings, readBefore, signal)
  const moved = await movedByOthers(group, all, signal)
  for (const one of all) {
    const { part, offset, low, high } = one
    const copied = copiedOf(group, one)
    if (copied !== undefined && moved.has(part)) await lostRecords.report(part, copied, offset, 'moved')
    if (offset >= 0 || copied === undefined) await lostRecords.report(part, offset, low)
    else if (copied > high) await lostRecords.reportReplaced(part, copied)
    else await lostRecords.report(part, copied, low, 'forgotten')
  }
  signal.throwIfAborted()
  return all
}

/** For topics without an id. Kafka deletes a group's offsets with their topic, so a group that lacks them may be in a new one. */
export async function reportFallenBack(
  group: Group,
  all: readonly PartitionOffsets[],
  nextOf: (one: PartitionOffsets) => number,
): Promise<void> {
  const fallen = all.filter((one) => {
    const copied = copiedOf(group, one) ?? 0
    // A copy beyond the end is already reported.
    return one.offset < 0 && nextOf(one) < copied && copied <= one.high
  })
  for (const topic of new Set(fallen.map((one) => one.topic))) await group.lostRecords.reportNoOffsets(topic)
}

/** Without a copy, a group whose offsets Kafka has forgotten looks like a new one. Only a person knows which it is. */
export function warningWithoutCopy(group: string, all: readonly PartitionOffsets[]): string | undefined {
  const known = new Set(all.filter(({ offset }) => offset >= 0).map(({ topic }) => topic))
  const first = all.find(({ topic, low }) => !known.has(topic) && low > 0)
  if (first === undefined) return undefined
  return `Group "${group}" has no offsets for topic "${first.topic}", whose oldest records Kafka has deleted. Unless the group is new there, it may have missed them. Send those messages again that were not applied.`
}

/** Kafka resets only a group without consumers. Consumers of another program move the offsets without metadata too. */
async function movedByOthers(
  group: Group,
  all: readonly PartitionOffsets[],
  signal: AbortSignal,
): Promise<Set<string>> {
  const moved = all.filter((one) => !one.metadata && one.offset > (copiedOf(group, one) ?? one.offset))
  return new Set(
    moved.length > 0 && (await hasNoConsumers(group.settings, signal)) ? moved.map(({ part }) => part) : [],
  )
}

/** A partition that the copy of its topic lacks was added later. */
function copiedOf({ copies }: Group, { topic, partition }: PartitionOffsets): number | undefined {
  const copy = copies.get(topic)
  return copy === undefined ? undefined : (copy[partition] ?? 0)
}
