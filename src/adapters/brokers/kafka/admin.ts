/**
 * Admin: questions about topics and the group. Each has a connection of its own, because Event Hubs closes one that asks for
 * a feature that it lacks.
 *
 * @module
 */

import { bounded } from '../../../shared/waiting.ts'
import type { Admin, Commit } from './client.ts'
import type { SourceSettings } from './options.ts'
import { partName } from './partition-offsets.ts'
import type { Offsets } from './stalls.ts'

const OPTIONAL_MS = 5_000

export type PartitionOffsets = Offsets & Commit

/**
 * Empty if Kafka does not answer in time, as for a partition without a leader: the clients notice deleted records later too. They
 * cannot if Kafka has forgotten the group's offsets for one of the topics `readBefore`, so then this waits for the answer or rejects.
 */
export async function askOffsets(
  settings: SourceSettings,
  readBefore: string[],
  signal: AbortSignal,
): Promise<PartitionOffsets[]> {
  const offsets = await optional(() => withAdmin(settings, signal, (admin) => offsetsOf(admin, settings)))
  if (offsets !== undefined || readBefore.length === 0) return offsets ?? []
  return await withAdmin(settings, signal, async (admin) => {
    const ofGroup = await admin.fetchOffsets({ groupId: settings.group, topics: readBefore })
    const known = ofGroup.filter(({ partitions }) => partitions.some(({ offset }) => Number(offset) >= 0))
    const topics = readBefore.filter((topic) => !known.some((one) => one.topic === topic))
    return topics.length === 0 ? [] : await offsetsOf(admin, { ...settings, topics })
  })
}

/** False also if Kafka does not say. */
export async function hasNoConsumers(settings: SourceSettings, signal: AbortSignal): Promise<boolean> {
  const described = await optional(() => withAdmin(settings, signal, (admin) => admin.describeGroups([settings.group])))
  return described?.groups[0]?.members.length === 0
}

export async function offsetsOf(admin: Admin, { group, topics }: SourceSettings): Promise<PartitionOffsets[]> {
  const ofGroup = await admin.fetchOffsets({ groupId: group, topics: [...topics] })
  const offsets: PartitionOffsets[] = []
  for (const topic of topics) {
    const committed = ofGroup.find((one) => one.topic === topic)?.partitions ?? []
    for (const { partition, low, high } of await admin.fetchTopicOffsets(topic)) {
      const { offset = -1, metadata } = committed.find((one) => one.partition === partition) ?? {}
      const part = partName({ topic, partition })
      offsets.push({ topic, partition, part, metadata, offset: Number(offset), low: Number(low), high: Number(high) })
    }
  }
  return offsets
}

/** The user may lack the right to ask, or the broker the request. */
export async function optional<Answer>(ask: () => Promise<Answer>): Promise<Answer | undefined> {
  const answer = await bounded(ask(), OPTIONAL_MS).catch(() => undefined)
  return answer?.kind === 'done' ? answer.value : undefined
}

/** The clients take no signal, so after an abort the work ends by itself and then closes its connection. */
export function withAdmin<Result>(
  { dialect }: SourceSettings,
  signal: AbortSignal,
  work: (admin: Admin) => Promise<Result>,
  ends?: 'stable',
): Promise<Result> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted()
    const abort = () => reject(signal.reason as Error)
    const admin = dialect.admin(ends, signal)
    signal.addEventListener('abort', abort)
    void admin
      .connect()
      .then(() => work(admin))
      .then(resolve, reject)
      .then(() => signal.removeEventListener('abort', abort))
      .then(() => admin.disconnect())
      .catch(() => {})
  })
}
