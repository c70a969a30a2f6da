/**
 * Start offset: where a group with `startAt` begins a partition for which Kafka has no offset.
 *
 * The first start turns `startAt` into offsets, and stores them in the database, because Kafka forgets those of an idle group. A
 * partition that was added later has no stored offset, so it is read from its oldest record.
 *
 * @module
 */

import type { PartPositions, SubscriptionOptions } from '../../../contracts/broker/contract.ts'
import { withAdmin } from './admin.ts'
import type { Admin } from './client.ts'
import type { SourceSettings } from './options.ts'
import { partName } from './partition-offsets.ts'

/** Stored for each group and topic. */
interface Start {
  readonly format: 1
  /** The oldest records were older than this. Those of a topic that is created again are not. */
  readonly atMs: number
  readonly offsets: PartPositions
}

/** Stored for each group and topic: the time that `'now'` stands for. */
interface FirstCall {
  readonly format: 1
  readonly atMs: number
}

/** Call it before Kafka is asked. If a topic cannot be read until after a restart, `'now'` must still mean the first call. */
export async function storeFirstCalls(settings: SourceSettings, options: SubscriptionOptions): Promise<void> {
  if (settings.startAt !== 'now') return
  for (const topic of settings.topics) await firstCallMs(topic, settings.group, options)
}

async function firstCallMs(topic: string, group: string, options: SubscriptionOptions): Promise<number> {
  const call: FirstCall = { format: 1, atMs: options.startedAtMs ?? Date.now() }
  // No topic has a colon in its name.
  const first = await options.positions?.start(`now:${topic} ${group}`, async () => call)
  return (first ?? call).atMs
}

/** By `topic/partition`: the first offset to deliver. It lacks the partitions that the client begins at the right place. */
export async function startOffsets(
  settings: SourceSettings,
  options: SubscriptionOptions,
  copies: ReadonlyMap<string, PartPositions>,
  signal: AbortSignal,
): Promise<ReadonlyMap<string, number>> {
  const { startAt, group, topics } = settings
  const { positions } = options
  const offsets = new Map<string, number>()
  if (startAt === undefined || positions === undefined) return offsets
  const askedFor = async (admin: Admin, topic: string) =>
    startAt === 'now'
      ? endsAt(admin, topic, await firstCallMs(topic, group, options))
      : offsetsAt(admin, topic, startAt)
  const read = async (admin: Admin) => {
    const ofGroup = await admin.fetchOffsets({ groupId: group, topics: [...topics] })
    for (const topic of topics) {
      const committed = byPartition(ofGroup.find((one) => one.topic === topic)?.partitions ?? [])
      const start = await positions.start<Start>(`${topic} ${group}`, async () => {
        // A group whose offsets Kafka has forgotten is not new either.
        const known = Object.keys(committed).length > 0 ? committed : copies.get(topic)
        const first = known ?? (await askedFor(admin, topic))
        return { format: 1, atMs: await timeAfterOldest(admin, topic, first), offsets: first }
      })
      const open = Object.entries(start.offsets).filter(([partition, at]) => at > 0 && !(partition in committed))
      if (open.length === 0) continue
      const later = await offsetsAt(admin, topic, start.atMs)
      for (const { partition, low, high } of await admin.fetchTopicOffsets(topic)) {
        const offset = start.offsets[partition]
        if (offset === undefined || partition in committed) continue
        // Otherwise the topic was created again, or the records before the start are gone.
        const hasOlderRecords = (later[partition] ?? 0) > Number(low) && offset <= Number(high)
        if (hasOlderRecords) offsets.set(partName({ topic, partition }), offset)
      }
    }
  }
  await withAdmin(settings, signal, read, 'stable')
  return offsets
}

/** Now, unless a producer's clock is ahead of ours. Kafka has no request for a record's time, so this searches in growing steps. */
async function timeAfterOldest(admin: Admin, topic: string, start: PartPositions): Promise<number> {
  const all = await admin.fetchTopicOffsets(topic)
  const skipping = all.filter(({ partition, low, high }) => Math.min(start[partition] ?? 0, Number(high)) > Number(low))
  let atMs = Date.now()
  for (let stepMs = 1_000; skipping.length > 0 && Number.isSafeInteger(atMs + stepMs); stepMs *= 2) {
    const later = await offsetsAt(admin, topic, atMs)
    if (skipping.every(({ partition, low }) => later[partition] !== Number(low))) break
    atMs += stepMs
  }
  return atMs
}

/** The ends, without the records that have arrived since `atMs`. A record from the future may be old, so its time proves nothing. */
async function endsAt(admin: Admin, topic: string, atMs: number): Promise<PartPositions> {
  const ends = await admin.fetchTopicOffsets(topic)
  const since = await offsetsAt(admin, topic, atMs + 1)
  const future = await offsetsAt(admin, topic, Date.now() + 1)
  return Object.fromEntries(
    ends.map(({ partition, high }) => {
      const first = since[partition] === future[partition] ? undefined : since[partition]
      return [partition, Math.min(Number(high), first ?? Number(high))]
    }),
  )
}

export async function offsetsAt(admin: Admin, topic: string, atMs: number): Promise<PartPositions> {
  return byPartition(await admin.fetchTopicOffsetsByTimestamp(topic, atMs))
}

/** Asks twice: without a later record the clients ask for the end, and a record can arrive between their two requests. */
export async function steadyOffsetsAt(admin: Admin, topic: string, atMs: number): Promise<PartPositions> {
  const [first, second] = [await offsetsAt(admin, topic, atMs), await offsetsAt(admin, topic, atMs)]
  return Object.fromEntries(
    Object.entries(first).map(([partition, offset]) => [partition, Math.min(offset, second[Number(partition)] ?? 0)]),
  )
}

function byPartition(all: readonly { readonly partition: number; readonly offset: string }[]): PartPositions {
  const known = all.filter(({ offset }) => Number(offset) >= 0)
  return Object.fromEntries(known.map(({ partition, offset }) => [partition, Number(offset)]))
}
