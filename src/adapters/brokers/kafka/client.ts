/**
 * Client: the members that the adapter calls on both Kafka clients, and the dialect that hides their differences.
 *
 * @module
 */

import type { Session } from '../kit/reconnecting-link.ts'

/** A `Kafka` object of `kafkajs`, or of `KafkaJS` in `@confluentinc/kafka-javascript`. */
export interface KafkaClient {
  producer(config: never): object
  consumer(config: never): object
  admin(config: never): object
}

export interface NativeClient<Consumer> {
  producer(config: object): Connectable & { send(request: object): Promise<unknown> }
  consumer(config: object): Consumer
  admin(config: object): Admin
}

export interface Connectable {
  connect(): Promise<void>
  disconnect(): Promise<void>
}

export interface OutgoingRecord {
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: Readonly<Record<string, string>>
}

export interface IncomingRecord {
  readonly key?: Buffer | null
  /** Null in a tombstone. */
  readonly value: Buffer | null
  readonly offset: string
  readonly timestamp: string
  readonly headers?: Readonly<Record<string, unknown>> | undefined
}

export interface TopicPartition {
  readonly topic: string
  readonly partition: number
}

export interface TopicPartitions {
  readonly topic: string
  readonly partitions: number[]
}

export interface Batch extends TopicPartition {
  readonly messages: readonly IncomingRecord[]
}

/** `offset` is that of the next record to read. */
export interface Position extends TopicPartition {
  readonly offset: string
}

/** The group's last commit for a partition. */
export interface Commit extends TopicPartition {
  readonly metadata?: string | null | undefined
}

export interface Admin extends Connectable {
  fetchTopicMetadata(options: { topics: string[] }): Promise<unknown>
  /** Whether Kafka says that the user lacks Read. Metadata needs only Describe. A wrapped kafkajs cannot ask. */
  refusesReads?(topic: string): Promise<boolean>
  /** The last 64 bits of the topic's id. Undefined or 0 if the broker has no ids. A wrapped kafkajs cannot ask. */
  topicId?(topic: string): Promise<bigint | undefined>
  fetchTopicOffsets(topic: string): Promise<{ partition: number; low: string; high: string }[]>
  /** The first offset with this time or a later one, or the end. */
  fetchTopicOffsetsByTimestamp(topic: string, timestamp: number): Promise<{ partition: number; offset: string }[]>
  fetchOffsets(options: {
    groupId: string
    topics: string[]
  }): Promise<{ topic: string; partitions: Omit<Position & Commit, 'topic'>[] }[]>
  /** With Confluent's client, it leaves out the groups that have consumers. */
  describeGroups(groups: string[]): Promise<{ groups: { members: unknown[] }[] }>
  /** Confluent's client lacks it. */
  describeConfigs?(options: {
    resources: { type: number; name: string; configNames: string[] }[]
  }): Promise<{ resources: { resourceName: string; configEntries: { configName: string; configValue: string }[] }[] }>
}

export interface Producer extends Connectable {
  /** Resolves when all replicas in sync have the records. After a rejection, some partitions may have theirs. */
  send(topic: string, records: readonly OutgoingRecord[]): Promise<unknown>
}

/** A consumer of a group. It never commits by itself, and reports a failure to its session. */
export interface GroupConsumer {
  connect(): Promise<void>
  /** Resolves at the first assignment. */
  join(topics: readonly string[]): Promise<void>
  commit(positions: (Position & Commit)[]): Promise<void>
  /** Only during `take` of that partition: the client goes on at this position. */
  seek(position: Position): void
  /** As `seek` to the end of the batch, but the client fetches the partition only after `resume`. */
  pause(position: Position): void
  resume(partition: TopicPartition): void
  leave(): Promise<void>
}

export interface Membership {
  readonly group: string
  readonly sessionTimeoutMs: number
  readonly prefetch: number
  readonly session: Session
  /** The client reads each of these from its committed offset on. A client that never calls `deleted` names that offset. */
  assigned(partitions: readonly (TopicPartition & { readonly offset?: string | undefined })[]): void
  /** Default: all. Resolves after a last attempt to commit. */
  revoked(partitions?: readonly TopicPartition[]): Promise<void>
  /**
   * Resolves when the reader has room for another batch. Call it for one batch at a time.
   *
   * @param low - The oldest offset that the partition has, from a client that never calls `deleted`.
   */
  take(batch: Batch, low?: number): Promise<void>
  /** The partition has no more records before this position, only markers of transactions or aborted records. Never rejects. */
  passed(position: Position, low?: number): Promise<void>
  /** The client has asked for this position, and goes on at `low` afterwards. Rejects if it must not. */
  readonly deleted: (position: Position, low: number) => Promise<void>
}

export interface Dialect {
  /** As `sendsOnce` of the kit's sender. */
  readonly sendsOnce: boolean
  /** With `stable`, a partition ends before its first open transaction. After `signal` aborts, no answer is needed. */
  admin(ends?: 'stable', signal?: AbortSignal): Admin
  producer(limits: { readonly timeoutMs: number; readonly recordBytesMax: number }, session: Session): Producer
  consumer(membership: Membership): GroupConsumer
}

/** Added partitions are noticed after this time. Event Hubs needs less than 240 s. */
export const METADATA_AGE_MS = 60_000
/** A consumer that leaves waits for its last fetch. */
export const FETCH_WAIT_MS = 500

export const heartbeatMs = (sessionTimeoutMs: number): number => Math.min(3_000, Math.floor(sessionTimeoutMs / 4))
