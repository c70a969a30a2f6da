/**
 * Admin: questions about topics and the group. Each has a connection of its own, because Event Hubs closes one that asks for
 * a feature that it lacks.
 *
 * @module
 */

import type { Depth } from '../../../contracts/broker/contract.ts'
import { duration } from '../../../shared/duration.ts'
import { bounded } from '../../../shared/waiting.ts'
import type { Session } from '../kit/link.ts'
import type { Admin, Commit } from './client.ts'
import type { SourceSettings } from './options.ts'
import { partName } from './partition.ts'
import { lagOf, type Offsets, type Stalls } from './stalls.ts'
import { CODES, codeOf, missingTopic } from './trouble.ts'

/** Kafka's default of `retention.ms`. */
export const RETENTION_DEFAULT_MS: number = 7 * 86_400_000
const TOPIC_RESOURCE = 2
const OPTIONAL_MS = 5_000

export type PartitionOffsets = Offsets & Commit

/** Rejects if a topic is missing. Warns if one keeps its records for longer than the horizon assumes. */
export function checkTopics(settings: SourceSettings, session: Session): Promise<void> {
  return withAdmin(settings, session.signal, async (admin) => {
    for (const topic of settings.topics) {
      await admin.fetchTopicMetadata({ topics: [topic] }).catch((error: unknown) => {
        throw codeOf(error) === CODES.unknownTopic ? new Error(missingTopic(topic)) : error
      })
    }
    if (settings.topicRetentionMs !== undefined) return
    const configNames = ['retention.ms', 'cleanup.policy']
    const resources = settings.topics.map((name) => ({ type: TOPIC_RESOURCE, name, configNames }))
    const described = await optional(async () => await admin.describeConfigs?.({ resources }))
    for (const { resourceName: topic, configEntries } of described?.resources ?? []) {
      const [ms, policy] = configNames.map((name) => configEntries.find((one) => one.configName === name)?.configValue)
      const isEndless = Number(ms) < 0 || policy === 'compact'
      if (!isEndless && !(Number(ms) > RETENTION_DEFAULT_MS)) continue
      session.warn(
        topic,
        `Topic "${topic}" keeps records ${isEndless ? 'without a time limit' : `for ${duration(Number(ms))}`}, so a reset of the offsets can bring back messages whose marks are gone. Set topicRetentionMs of kafkaTopic to the longest replay that you allow.`,
      )
    }
  })
}

export function depthOf(settings: SourceSettings, stalls: Stalls, signal: AbortSignal): Promise<Depth> {
  return withAdmin(settings, signal, async (admin) => {
    const offsets = await offsetsOf(admin, settings)
    const lag = offsets.reduce((sum, one) => sum + lagOf(one), 0)
    const stalledMs = stalls.longestMs(offsets, performance.now())
    const described = await optional(() => admin.describeGroups([settings.group]))
    return { lag, consumers: described?.groups[0]?.members.length, ...(stalledMs > 0 && { stalledMs }) }
  })
}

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
export async function hasNoMembers(settings: SourceSettings, signal: AbortSignal): Promise<boolean> {
  const described = await optional(() => withAdmin(settings, signal, (admin) => admin.describeGroups([settings.group])))
  return described?.groups[0]?.members.length === 0
}

async function offsetsOf(admin: Admin, { group, topics }: SourceSettings): Promise<PartitionOffsets[]> {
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
async function optional<Answer>(ask: () => Promise<Answer>): Promise<Answer | undefined> {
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
