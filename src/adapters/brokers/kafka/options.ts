/**
 * Options of `kafka` and `kafkaTopic`.
 *
 * @module
 */

import type { OutgoingMessage } from '../../../contracts/broker/contract.ts'
import { AS_GIVEN, boolean, duration, integer, OptionTable } from '../../../shared/option-table.ts'
import { type DateLike, type Duration, epochMsOf } from '../../../shared/time-values.ts'
import type { Dialect } from './client.ts'

export interface KafkaBrokerOptions {
  /** The Kafka topic of all messages, or a function that returns it for each. The message's own `topic` is its type. */
  readonly topic: string | ((message: OutgoingMessage) => string)
  /**
   * A larger message is quarantined without being sent. Keep it at or below `max.message.bytes` of the topics. Default
   * 1_000_000; 1_000 to 100_000_000.
   *
   * @remarks
   * If it is higher, the relay has to search for each record that Kafka refuses, which is slow and stores other records
   * several times. With Confluent's client, a topic whose limit is below 64 KiB keeps its order only with a matching
   * `recordBytesMax`.
   */
  readonly recordBytesMax?: number | undefined
}

export interface KafkaTopicOptions {
  /**
   * The consumer group. Use one for each `name` of a consumer, or each gets only a part of the records.
   *
   * @remarks
   * If two names use one group through the same client, the second `start()` throws. Across clients or processes,
   * `list` shows both as `queue-shared` within about a minute.
   */
  readonly group: string
  /**
   * Where a new group begins: `now`, or a time in the past. The first start stores that place, and later ones keep it. A group that
   * has offsets goes on at them. Default: the oldest record.
   *
   * @remarks
   * `now` means the first call of `start()` that reaches your database, also if Kafka is down or a topic is missing or
   * forbidden until after a restart. The consumer then finds its place by the timestamps of the records. The place is
   * stored for each group and topic, and another value of `startAt` does not change it. Partitions that are added later
   * are read from their oldest record.
   *
   * The Cosmos DB store keeps no starting point, so `start()` refuses this option there. It cannot tell a forgotten
   * group from a new one either, so each group without offsets warns if Kafka has already deleted records of its topic.
   */
  readonly startAt?: 'now' | DateLike | undefined
  /**
   * A record without an id gets its topic, partition, offset and time as one. That recognises a redelivery, but not a message
   * that its producer has sent twice. Default false: such a record is quarantined.
   *
   * @remarks
   * The offset also wins over the header `message-id`, in which Event Hubs passes on a producer's id. To prefer that id,
   * return the header from `identify`. If a consumer has already run, either option can change its ids, so that it does not
   * recognise applied records. Stop it at a lag of 0 before the change, and never replay older records.
   */
  readonly idFromOffset?: boolean | undefined
  /**
   * The partitions of a crashed process wait this long for another one, milliseconds. Default 30_000; 1_000 to 300_000.
   *
   * @remarks
   * If the crashed process restarts sooner, Kafka rebalances and waits for the dead member. Its `start()` and the
   * healthy instances then stand still for the rest of this time.
   */
  readonly sessionTimeoutMs?: number | undefined
  /**
   * The oldest record that a reset of the offsets can bring back, milliseconds: `retention.ms` of the topics. Only for the
   * horizon. Default: 7 days, and a warning if kafkajs finds a longer one; 0 to 10 years.
   */
  readonly topicRetentionMs?: number | Duration | undefined
}

export interface SourceSettings {
  readonly dialect: Dialect
  readonly name: string
  readonly topics: readonly string[]
  readonly group: string
  /** A time is in milliseconds since 1970. */
  readonly startAt: 'now' | number | undefined
  readonly idFromOffset: boolean
  readonly sessionTimeoutMs: number
  readonly topicRetentionMs: number | undefined
  /** Kafka has refused a topic. Only then is Read checked for each one, because that costs requests, and errors in the client's log. */
  readonly rights: { areInDoubt: boolean }
}

const YEARS_TEN_MS = 3_650 * 86_400_000

export const KAFKA_OPTIONS: OptionTable<KafkaBrokerOptions> = /* @__PURE__ */ new OptionTable(() => ({
  topic: AS_GIVEN,
  recordBytesMax: integer(1_000, 100_000_000, 1_000_000),
}))

export const KAFKA_TOPIC_OPTIONS: OptionTable<KafkaTopicOptions, 'topicRetentionMs' | 'startAt'> =
  /* @__PURE__ */ new OptionTable(() => ({
    group: AS_GIVEN,
    startAt: AS_GIVEN,
    idFromOffset: boolean(false),
    sessionTimeoutMs: integer(1_000, 300_000, 30_000),
    topicRetentionMs: duration(0, YEARS_TEN_MS, undefined),
  }))

/** Kafka has no offset for a time that is still to come. */
export function checkedStart(startAt: unknown): SourceSettings['startAt'] {
  if (startAt === undefined || startAt === 'now') return startAt
  const atMs = epochMsOf(startAt)
  if (atMs >= 0 && atMs <= Date.now()) return atMs
  throw new TypeError("startAt of kafkaTopic takes 'now', or a Date between 1970 and now")
}

export const TOPIC_RULE = '1 to 249 letters, digits, dots, hyphens and underscores'

export function isTopic(name: unknown): name is string {
  return typeof name === 'string' && /^(?!\.\.?$)[\w.-]{1,249}$/.test(name)
}
