/**
 * Broker contract: a publisher for the relay, and a source for the consumer.
 *
 * An adapter takes the user's live objects, imports no vendor, and reports every expected failure as a named
 * result. Its conformance suite is tools/conformance/broker.
 *
 * @module
 */

import type { HorizonSource } from '../../shared/late-retry-cause.ts'

/** A message as the relay publishes it. Its bytes, headers and id are the same each time it is sent. */
export interface OutgoingMessage {
  /** The message id. Created once, when the message was added to the outbox. */
  readonly id: string
  /** Routing key, topic or subject. Also the type of the message. */
  readonly topic: string
  /** Messages with the same ordering key keep their order; null: no order needed. */
  readonly orderingKey: string | null
  /** The payload, exactly as it is sent. */
  readonly payload: string | Uint8Array
  readonly contentType: string
  readonly headers: Readonly<Record<string, string>>
  /** When the message was added, by the clock of the database, milliseconds since 1970. */
  readonly createdAtMs: number
  /** Of a request: the queue for its reply. */
  readonly replyTo?: string | undefined
  /** Of a request or its reply: the text by which the requester matches the two. */
  readonly correlationId?: string | undefined
  /** Only for the publisher of `openReplies`: the queue that gets the message, whatever its topic is. */
  readonly queue?: string | undefined
  /** The message must not be sent twice. An adapter that cannot switch off its client's retries refuses it. */
  readonly atMostOnce?: boolean | undefined
  /** A log that compacts gets a record without a value. Other brokers send the payload, which is the JSON `null`. */
  readonly tombstone?: boolean | undefined
}

/**
 * The result of publishing a message.
 * - `confirmed`: the broker has stored the message in at least one queue.
 * - `returned`: no queue takes the message (RabbitMQ: mandatory and basic.return). Counts as an attempt.
 * - `refused`: the broker refused the message (nack). Counts as an attempt.
 * - `invalid`: the message can never be sent, for example because it is too large.
 * - `disconnected`: the connection failed, was blocked or timed out, so the message may or may not have arrived. Does
 *   not count as an attempt.
 */
export type PublishResult =
  | { readonly kind: 'confirmed' }
  | { readonly kind: 'returned' | 'refused' | 'invalid' | 'disconnected'; readonly reason: string }

/**
 * The state of the connection to the broker.
 *
 * `warning` describes a configuration that works now but can lose messages later, for example a delivery limit without
 * dead letters. `reason` says in one line why no messages flow, for example a memory alarm or a refused login.
 */
export type ConnectionState =
  | { readonly kind: 'open'; readonly warning?: string | undefined }
  | { readonly kind: 'blocked' | 'closed'; readonly reason: string }

export interface PublisherOptions {
  /** Time limit for publishing one message, milliseconds. Always shorter than the lease of the lane. */
  readonly publishTimeoutMs: number
  /** Called on every change of state. */
  readonly onState?: ((state: ConnectionState) => void) | undefined
}

export interface Publisher {
  readonly state: ConnectionState
  /**
   * Sends a message to the broker, in the order of the calls. Calls `settled` exactly once, after `publish` has
   * returned and within publishTimeoutMs, even if the connection fails. Never throws for a bad message, which is
   * `invalid`. While the state is not `open`, the result may be `disconnected` at once. The adapter handles a full
   * write buffer; the caller limits the number of unconfirmed messages.
   */
  publish(message: OutgoingMessage, settled: (result: PublishResult) => void): void
  /**
   * Resolves when the publisher is connected and not blocked. The adapter connects again and declares its topology
   * automatically. Rejects with the reason of the signal, and after `close`.
   */
  ready(signal: AbortSignal): Promise<void>
  /** Waits up to publishTimeoutMs for unconfirmed messages, then closes the connections that the adapter opened. */
  close(): Promise<void>
}

/** A broker that a relay publishes to. */
export interface Broker {
  readonly name: string
  /** Where it sends. A relay that shares none with a living relay is refused. They are stored, so name no secret and no host. */
  readonly destinations?: readonly string[] | undefined
  /** @internal If it stands for several brokers: the name of the one that gets this topic. */
  nameFor?(topic: string): string
  /**
   * Messages of a topic that the relay sends before it has an answer to one of them. Set it if a few messages for a queue
   * that does not answer block the whole connection. Default: `batchMax` of the relay.
   */
  readonly burstMax?: number | undefined
  openPublisher(options: PublisherOptions): Publisher
  /**
   * True if the publisher would refuse this message, which has `atMostOnce`. The relay then quarantines it; otherwise it deletes
   * the row before it publishes, and the message is lost. Must not throw.
   */
  refusesAtMostOnce?(message: OutgoingMessage): boolean
  /** The next step for a `reason` of this adapter, as a sentence for a warning. Must not throw. */
  advise?(reason: string): string | undefined
  /** For `once.admin.resendDeadLetters`: the messages of this queue that the broker has given up. */
  openDeadLetters?(queue: string): Promise<DeadLetterQueue>
}

/** The dead letters of one queue. Each call has a time limit, and a failed call is followed only by `close`. */
export interface DeadLetterQueue {
  /** When it was opened. */
  readonly count: number
  /** Takes the next dead letter, or returns undefined. The broker hides it from other readers until `close`. */
  take(): Promise<Delivery | undefined>
  /** Sends it to its queue with its id and headers, and removes the dead letter after the broker has confirmed that. */
  putBack(delivery: Delivery): Promise<void>
  /** The dead letters that were not put back stay where they are. */
  close(): Promise<void>
}

/** A delivered message. */
export interface Delivery {
  /** The body as received. */
  readonly body: Uint8Array
  /** Headers of the broker (AMQP: application headers), unchanged. */
  readonly headers: Readonly<Record<string, unknown>>
  /** The message id, if the sender set one. Never a delivery tag. */
  readonly messageId: string | undefined
  readonly contentType: string | undefined
  /** The encoding of the body, if the sender set one (AMQP property `content_encoding`), for example `gzip`. */
  readonly contentEncoding?: string | undefined
  /** The type, if the sender set one (AMQP property `type`). */
  readonly type: string | undefined
  /** Routing key, topic or subject. For a moved message that of its first send, if the message shows it. */
  readonly topic: string
  /** The queue or subscription that delivered the message. */
  readonly source: string
  /** True if the broker delivered the message before, perhaps to a consumer that crashed. */
  readonly redelivered: boolean
  /** Number of earlier deliveries, if the broker counts them (quorum queues: x-delivery-count). */
  readonly deliveryCount: number | undefined
  /** The sender's time, if the message has one, milliseconds since 1970. Do not order by it, because clocks differ. */
  readonly sentAtMs: number | undefined
  /** The earliest time that the broker has noted in the message, for example when it became a dead letter. */
  readonly seenAtMs?: number | undefined
  /** The ordering key, if an outbox of this package sent the message with one. */
  readonly orderingKey: string | undefined
  /** The queue for a reply, if the sender named one (AMQP property `reply_to`). */
  readonly replyTo?: string | undefined
  /** AMQP property `correlation_id`. */
  readonly correlationId?: string | undefined
}

export interface SubscriptionOptions {
  /** Largest number of unacknowledged deliveries. */
  readonly prefetch: number
  /** @internal `pause` follows at once. If a source ignores this, each restart during a pause costs some messages a delivery. */
  readonly startsPaused?: boolean | undefined
  /** Called for each delivery. It must not throw. */
  readonly onDelivery: (delivery: Delivery) => void
  /** Called on every change of state. After `closed`, the subscription connects again automatically. */
  readonly onState?: ((state: ConnectionState) => void) | undefined
  /**
   * Called with deliveries whose channel, lock or partition was lost, also if the broker refuses an earlier `ack`. They
   * cannot be acknowledged any more and will be delivered again, so do not start work on them.
   */
  readonly onLost?: ((deliveries: readonly Delivery[]) => void) | undefined
  /**
   * For a log, which does not know what it has delivered before. Call it before the first delivery of each part that the
   * subscription takes over, such as a partition, and wait for the answer. True: earlier owners may have crashed at this
   * position, so mark the part's first deliveries, up to `prefetch`, as `redelivered`. It never rejects.
   */
  readonly onPart?: ((part: string, position: string) => Promise<boolean>) | undefined
  /**
   * @internal The consumer has missed about `count` messages. `warning` says which, and the next step. Resolves when that is stored
   * for `list`, and rejects during an outage of the store.
   */
  readonly onSkipped?: ((count: number, warning: string) => Promise<void>) | undefined
  /** @internal When the application called `start`, milliseconds since 1970. An outage may have delayed the subscription since. */
  readonly startedAtMs?: number | undefined
  /** @internal Absent if the store cannot keep them. */
  readonly positions?: LogPositions | undefined
  /** @internal The consumer has `identify`, so two deliveries with one `messageId` may be two messages. */
  readonly identifies?: boolean | undefined
}

/** @internal Positions in a log, by the number of their part. */
export type PartPositions = Readonly<Record<number, number>>

/** @internal The positions that the store keeps for the readers of a log. Each method rejects during an outage of the store. */
export interface LogPositions {
  /** Returns the JSON that is stored under this name. The first call of all processes stores the result of `make`. */
  start<Value>(name: string, make: () => Promise<Value>): Promise<Value>
  /** Undefined before the first `reach`. */
  reached(name: string): Promise<PartPositions | undefined>
  /** Replaces the positions of these parts, and leaves the others. */
  reach(name: string, positions: PartPositions): Promise<void>
}

export interface Subscription {
  readonly state: ConnectionState
  /**
   * Acknowledges deliveries after their effects were committed.
   *
   * @returns The number of acknowledged deliveries. The others will be delivered again.
   */
  ack(deliveries: readonly Delivery[]): number
  /**
   * Returns unprocessed deliveries to the broker, for another consumer. Use it for shutdown, never for retries: a
   * broker with a delivery limit counts each return and finally drops or dead-letters the message.
   */
  release(deliveries: readonly Delivery[]): number
  /** Moves deliveries to the broker's dead letters. `reason` is a few words without content of the messages. */
  reject?(deliveries: readonly Delivery[], reason: string): number
  /**
   * Stops new deliveries until `resume`, for example while the database is not available. The caller keeps the
   * deliveries it has, and acknowledges or releases them.
   */
  pause(): Promise<void>
  resume(): Promise<void>
  /** Stops new deliveries permanently. Earlier ones can still be acknowledged. */
  stop(): Promise<void>
  /** Stops, then closes the connections that the adapter opened. Unacknowledged messages will be delivered again. */
  close(): Promise<void>
}

/** Counts of a source, as far as its broker knows them. They may be some seconds old. */
export interface Depth {
  /** Messages that wait for a consumer. */
  readonly ready?: number | undefined
  /** Messages that a consumer has and has not acknowledged. */
  readonly unacknowledged?: number | undefined
  readonly consumers?: number | undefined
  /** Of a log: the distance from the committed positions to the ends of its parts. */
  readonly lag?: number | undefined
  /** @internal Of a log: the longest time for which a part with lag has not moved, as far as earlier calls show it. */
  readonly stalledMs?: number | undefined
  /** @internal Of a source with several topics: those that are missing or forbidden, while the others are read. */
  readonly unreadTopics?: number | undefined
  readonly deadLetters?: number | undefined
}

/** A queue or subscription that a consumer reads. */
export interface Source {
  readonly name: string
  /** @internal The `name` of its broker, for telemetry. */
  readonly brokerName?: string | undefined
  /** @internal Differs between two brokers of one name, if the adapter knows that without asking. It holds no secret. */
  readonly brokerId?: string | undefined
  /** @internal Two sources with the same object read from the same broker. */
  readonly client?: object | undefined
  /** @internal Each message of these places goes to only one of their readers. Default with `brokerName`: `name`. */
  readonly places?: readonly string[] | undefined
  /** @internal It cannot mark a message as `redelivered`, so `eager` is true by default. */
  readonly isLog?: boolean | undefined
  /** @internal A healthy `subscribe` may take this long, so the consumer does not warn before. */
  readonly silentStartMs?: number | undefined
  /** Subscribes; resolves when deliveries can arrive. Connects again automatically after a failure. */
  subscribe(options: SubscriptionOptions, signal: AbortSignal): Promise<Subscription>
  /** True for a queue that exists to keep the order of each key, such as a FIFO queue. A type without a handler then holds back its key. */
  readonly ordered?: boolean | undefined
  /** How long the broker can go on delivering a message, as far as the adapter knows. */
  readonly horizon?: readonly HorizonSource[] | undefined
  /** A publisher that sends each message to its `queue`. A consumer with `replies` needs it. */
  openReplies?(options: PublisherOptions): Publisher
  /** Asks the broker, and needs no subscription. Rejects if the broker does not answer before `signal` aborts. */
  depth?(signal: AbortSignal): Promise<Depth>
  /** As `advise` of a broker. */
  advise?(reason: string): string | undefined
}
