/**
 * Readable topics: which topics of a consumer's list can be read. Both clients fail as a whole for one topic that is missing or forbidden, so
 * a consumer joins with the others, and joins again when that changes.
 *
 * @module
 */

import type { Depth } from '../../../contracts/broker/contract.ts'
import { duration } from '../../../shared/format-duration.ts'
import { pause } from '../../../shared/waiting.ts'
import type { Session } from '../kit/reconnecting-link.ts'
import { offsetsOf, optional, withAdmin } from './admin.ts'
import type { Admin } from './client.ts'
import type { SourceSettings } from './options.ts'
import { lagOf, type Stalls } from './stalls.ts'
import { advise, CODES, codeOf, forbiddenTopic, missingTopic } from './warnings.ts'

/** Kafka's default of `retention.ms`. */
export const RETENTION_DEFAULT_MS: number = 7 * 86_400_000
const TOPIC_RESOURCE = 2
const WATCH_PAUSE_MS = 30_000

/** Rejects if no topic can be read, and warns of each one that is left out. */
export function readableTopics(settings: SourceSettings, session: Session): Promise<readonly string[]> {
  return withAdmin(settings, session.signal, async (admin) => {
    const refusals = await refusalsOf(admin, settings)
    if (refusals.size === 0) settings.rights.areInDoubt = false
    const topics = settings.topics.filter((topic) => !refusals.has(topic))
    const warnings = [...refusals.values()].map((why) => `Only the other topics are read: ${why}. ${advise(why)}.`)
    session.warn('unread topics', warnings.join(' ') || undefined)
    if (settings.topicRetentionMs === undefined) await warnOfRetention(admin, topics, session)
    return topics
  })
}

/** Ends the session when the readable topics are no longer those in `read`. Never rejects: the consumer notices an outage. */
export async function watchTopics(settings: SourceSettings, read: readonly string[], session: Session): Promise<void> {
  const { topics } = settings
  const { signal } = session
  if (topics.length === 1) return
  for (await pause(WATCH_PAUSE_MS, signal); !signal.aborted; await pause(WATCH_PAUSE_MS, signal)) {
    const refusals = await withAdmin(settings, signal, (admin) => refusalsOf(admin, settings)).catch(() => undefined)
    if (refusals === undefined) continue
    const changed = topics.find((topic) => refusals.has(topic) === read.includes(topic))
    if (changed !== undefined) session.lose(refusals.get(changed) ?? `topic "${changed}" can be read now`)
  }
}

/** The lag is unknown while a topic cannot be read. */
export function depthOf(settings: SourceSettings, stalls: Stalls, signal: AbortSignal): Promise<Depth> {
  return withAdmin(settings, signal, async (admin) => {
    const { size: unreadTopics } = await refusalsOf(admin, settings)
    if (unreadTopics > 0) return { unreadTopics }
    const offsets = await offsetsOf(admin, settings)
    const lag = offsets.reduce((sum, one) => sum + lagOf(one), 0)
    const stalledMs = stalls.longestMs(offsets, performance.now())
    const described = await optional(() => admin.describeGroups([settings.group]))
    return { lag, consumers: described?.groups[0]?.members.length, ...(stalledMs > 0 && { stalledMs }) }
  })
}

/** The reason for each topic that is missing or forbidden. Rejects if all are. */
async function refusalsOf(admin: Admin, { topics, rights }: SourceSettings): Promise<ReadonlyMap<string, string>> {
  const refusals = new Map<string, string>()
  for (const topic of topics) {
    await admin.fetchTopicMetadata({ topics: [topic] }).catch((error: unknown) => {
      const code = codeOf(error)
      if (code === CODES.unknownTopic) refusals.set(topic, missingTopic(topic))
      else if (code === CODES.topicForbidden) refusals.set(topic, forbiddenTopic(topic))
      else throw error
    })
    if (refusals.has(topic) || !rights.areInDoubt) continue
    if (await optional(async () => await admin.refusesReads?.(topic))) refusals.set(topic, forbiddenTopic(topic))
  }
  if (refusals.size === topics.length) throw new Error([...refusals.values()].join(', and '))
  return refusals
}

/** Warns if a topic keeps its records for longer than the horizon assumes. */
async function warnOfRetention(admin: Admin, topics: readonly string[], session: Session): Promise<void> {
  const configNames = ['retention.ms', 'cleanup.policy']
  const resources = topics.map((name) => ({ type: TOPIC_RESOURCE, name, configNames }))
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
}
