/**
 * Client: the members that the adapter calls on both Kafka clients, and the dialect that hides their differences.
 *
 * @module
 */

import type { Session } from '../kit/link.ts'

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

export interface Batch extends TopicPartition {
  readonly messages: readonly IncomingRecord[]
}

/** `offset` is that of the next record to read. */
export interface Position extends TopicPartition {
  readonly offset: string
}

export interface Admin extends Connectable {
  fetchTopicMetadata(options: { topics: string[] }): Promise<unknown>
  fetchTopicOffsets(topic: string): Promise<{ partition: number; low: string; high: string }[]>
  fetchOffsets(options: {
    groupId: string
    topics: string[]
  }): Promise<{ topic: string; partitions: { partition: number; offset: string }[] }[]>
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

/** A member of a consumer group. It never commits by itself, and reports a failure to its session. */
export interface Member {
  connect(): Promise<void>
  /** Resolves at the first assignment. */
  join(): Promise<void>
  commit(positions: Position[]): Promise<void>
  leave(): Promise<void>
}

export interface Membership {
  readonly topics: readonly string[]
  readonly group: string
  readonly sessionTimeoutMs: number
  readonly prefetch: number
  readonly session: Session
  /** The client reads each of these from its committed offset on. */
  assigned(partitions: readonly TopicPartition[]): void
  /** Default: all. Resolves after a last attempt to commit. */
  revoked(partitions?: readonly TopicPartition[]): Promise<void>
  /** Resolves when the consumer has got all records, or the partition is gone. Call it for one batch at a time. */
  take(batch: Batch): Promise<void>
  /** The partition has no more records before this position, only markers of transactions or aborted records. */
  passed(position: Position): void
}

export interface Dialect {
  /** As `sendsOnce` of the kit's sender. */
  readonly sendsOnce: boolean
  /** Its members call `passed`. Otherwise a group stays before the marker at the end of a partition. */
  readonly passesMarkers: boolean
  admin(): Admin
  producer(limits: { readonly timeoutMs: number; readonly recordBytesMax: number }): Producer
  member(membership: Membership): Member
}

/** Added partitions are noticed after this time. Event Hubs needs less than 240 s. */
export const METADATA_AGE_MS = 60_000
/** A member that leaves waits for its last fetch. */
export const FETCH_WAIT_MS = 500

export const heartbeatMs = (sessionTimeoutMs: number): number => Math.min(3_000, Math.floor(sessionTimeoutMs / 4))
