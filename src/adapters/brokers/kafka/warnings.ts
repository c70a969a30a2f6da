/**
 * Warnings: the codes in errors of both clients, and the next step for a reason.
 *
 * @module
 */

import { isError } from '../../../shared/unknown-values.ts'
import { reasonOf } from '../kit/error-text.ts'

/** Error codes of Kafka's protocol. */
export const CODES = {
  outOfRange: 1,
  unknownTopic: 3,
  recordTooLarge: 10,
  batchTooLarge: 18,
  rebalancing: 27,
  topicForbidden: 29,
  invalidRecord: 87,
} as const

/** kafkajs wraps the broker's error in one of its own for each level of retries. */
const CAUSES_MAX = 8

export function codeOf(error: unknown): number | undefined {
  for (let cause = error, depth = 0; isError(cause) && depth < CAUSES_MAX; cause = cause.cause, depth += 1) {
    if ('code' in cause && typeof cause.code === 'number') return cause.code
  }
  return undefined
}

/** The two clients have different words for one error, and leave out its name in Kafka's documentation. */
export function kafkaReason(error: unknown): string {
  const code = codeOf(error)
  return code !== undefined && code > 0 ? `${reasonOf(error)} (Kafka error ${code})` : reasonOf(error)
}

export const missingTopic = (topic: string): string => `topic "${topic}" does not exist`

const FORBIDDEN = `(Kafka error ${CODES.topicForbidden})`
export const forbiddenTopic = (topic: string): string => `topic "${topic}" is forbidden ${FORBIDDEN}`
export const isOfForbiddenTopic = (reason: string): boolean => reason.includes(FORBIDDEN)

/** The first match counts. */
const STEPS: readonly (readonly [RegExp, string])[] = [
  [/does not exist|Kafka error 3\)/, 'Check the name of the topic, or create it; the adapter creates no topics'],
  [/SASL|Kafka error (33|58)\)|Authentication/, 'Check sasl of the Kafka object: the mechanism, user and password'],
  [
    /Kafka error (29|30|31)\)/,
    'Give the user Write on the topic to publish, or Read on the topic and the group to consume',
  ],
  [
    /Kafka error (19|20)\)/,
    'Start the brokers that are down: the topic has fewer replicas in sync than min.insync.replicas',
  ],
  [
    /recordBytesMax|Kafka error (10|18)\)/,
    'Send smaller messages, or raise both recordBytesMax and max.message.bytes of the topic',
  ],
  // kafkajs drops the broker's error code.
  [/Failed to find group coordinator/, 'Check that the brokers run, and that the user has Read on the group'],
  [/waits for its members/, 'The consumer starts by itself after that'],
  [/Kafka error 87\)/, 'Give the message an orderingKey if its topic is compacted'],
  [
    /Kafka error 26\)/,
    'Keep sessionTimeoutMs between group.min.session.timeout.ms and group.max.session.timeout.ms of the brokers',
  ],
  [
    /Kafka error 23\)/,
    "Stop the group's members that use another client or assigner. Keep the group, because a new one reads the old records again",
  ],
  [
    /compression not implemented/,
    "Register the codec in CompressionCodecs of kafkajs, or use Confluent's client, which has all",
  ],
  [
    /Connection timeout/,
    'Check the addresses that the brokers advertise, or raise connectionTimeout of the Kafka object',
  ],
  [
    /certificate|SSL routines|TLS|Closed connection/,
    'Check that the brokers run, and that ssl and sasl of the Kafka object fit their listener',
  ],
  [
    /transport failure/,
    "Check that the brokers run. If they do, check brokers, ssl, and the user and password in sasl; Confluent's client names the cause only in its log",
  ],
]

export function advise(reason: string): string | undefined {
  return STEPS.find(([pattern]) => pattern.test(reason))?.[1]
}
