/**
 * The part of an AMQP 0-9-1 client that the adapter calls, as structural types. The promise API of amqplib fits (tested
 * with 2.3; every member exists since 0.8), and so does any client of the same shape. Nothing is imported.
 *
 * @module
 */

import type { Buffer } from 'node:buffer'
import { memberOf } from '../../../shared/unknown-values.ts'

/** An error of a channel or connection. `code` is the AMQP reply code; the ids name the method that caused it. */
export interface AmqpError extends Error {
  readonly code?: unknown
  readonly classId?: unknown
  readonly methodId?: unknown
}

/** The answer of a confirm channel. */
export interface AmqpConfirm {
  readonly deliveryTag: number
  readonly multiple: boolean
}

/** A message as amqplib delivers it. */
export interface AmqpMessage {
  readonly content: Buffer
  readonly fields: {
    readonly deliveryTag?: number
    readonly redelivered?: boolean
    readonly exchange?: string
    readonly routingKey: string
  }
  readonly properties: {
    readonly headers?: Readonly<Record<string, unknown>> | undefined
    readonly messageId?: unknown
    readonly contentType?: unknown
    readonly contentEncoding?: unknown
    readonly type?: unknown
    readonly timestamp?: unknown
    readonly replyTo?: unknown
    readonly correlationId?: unknown
  }
}

/** Properties of a published message. */
export interface AmqpPublishOptions {
  readonly mandatory: boolean
  readonly persistent: boolean
  readonly messageId: string
  readonly type: string
  readonly contentType: string
  readonly timestamp: number
  readonly replyTo?: string
  readonly correlationId?: string
  readonly headers: Readonly<Record<string, unknown>>
}

/** The part of a delivery that is needed to acknowledge it. */
export interface AmqpTag {
  readonly fields: { readonly deliveryTag: number }
}

export interface AmqpChannel {
  on(event: 'close', listener: () => void): unknown
  on(event: 'error', listener: (error: AmqpError) => void): unknown
  close(): Promise<unknown>
  assertExchange(exchange: string, type: string, options: AmqpDeclareOptions): Promise<unknown>
  checkExchange(exchange: string): Promise<unknown>
  assertQueue(queue: string, options: AmqpDeclareOptions): Promise<unknown>
  checkQueue?(queue: string): Promise<{ readonly messageCount: number; readonly consumerCount: number }>
  get?(queue: string, options: { readonly noAck: boolean }): Promise<AmqpMessage | false>
  bindQueue(queue: string, exchange: string, pattern: string): Promise<unknown>
  prefetch(count: number): Promise<unknown>
  consume(
    queue: string,
    onMessage: (message: AmqpMessage | null) => void,
    options: { readonly noAck: boolean },
  ): Promise<{ readonly consumerTag: string }>
  cancel(consumerTag: string): Promise<unknown>
  ack(message: AmqpTag, allUpTo?: boolean): void
  nack(message: AmqpTag, allUpTo?: boolean, requeue?: boolean): void
}

export interface AmqpDeclareOptions {
  readonly durable: boolean
  readonly arguments?: Record<string, unknown>
}

export interface AmqpConfirmChannel extends AmqpChannel {
  on(event: 'close' | 'drain', listener: () => void): unknown
  on(event: 'error', listener: (error: AmqpError) => void): unknown
  on(event: 'ack' | 'nack', listener: (confirm: AmqpConfirm) => void): unknown
  on(event: 'return', listener: (message: AmqpReturn) => void): unknown
  /** Returns false if the write buffer is full; the event `drain` follows. Reads `options` before it returns. */
  publish(exchange: string, routingKey: string, content: Buffer, options: AmqpPublishOptions): boolean
}

/** A mandatory message that no queue takes. It has no delivery tag. */
export interface AmqpReturn {
  readonly fields: object
  readonly properties: { readonly messageId?: unknown }
}

/** A connection that only the adapter uses. The adapter closes it. */
export interface AmqpConnection {
  on(event: 'close', listener: (error?: AmqpError) => void): unknown
  on(event: 'error', listener: (error: AmqpError) => void): unknown
  on(event: 'blocked', listener: (reason: string) => void): unknown
  on(event: 'unblocked', listener: () => void): unknown
  createChannel(): Promise<AmqpChannel>
  createConfirmChannel(): Promise<AmqpConfirmChannel>
  close(): Promise<unknown>
}

/** Opens a new connection each time it is called. */
export type AmqpConnect = () => Promise<AmqpConnection>

/** Facts about the broker that are not in the client's public interface. Each may be missing. */
export interface PeerFacts {
  /** Version of the broker, as it introduced itself. */
  readonly version: string | undefined
  /** Largest frame that may be sent, bytes. */
  readonly frameMax: number | undefined
  /** Bytes that the socket has received. */
  readonly bytesRead: unknown
  /** Cuts the socket, for a connection that no longer answers. */
  readonly destroy: () => void
}

/** Reads amqplib's `connection.connection`. With another client the facts are undefined. */
export function peerFacts(connection: AmqpConnection): PeerFacts {
  const inner = memberOf(connection, 'connection')
  const version = memberOf(inner, 'serverProperties', 'version')
  const frameMax = memberOf(inner, 'frameMax')
  const stream = memberOf(inner, 'stream')
  return {
    version: typeof version === 'string' ? version : undefined,
    frameMax: typeof frameMax === 'number' && frameMax > 0 ? frameMax : undefined,
    bytesRead: memberOf(stream, 'bytesRead'),
    destroy: () => {
      const destroy = memberOf(stream, 'destroy')
      // amqplib listens for 'error' and 'end', not for 'close': without an error it would not notice.
      if (typeof destroy === 'function') Reflect.apply(destroy, stream, [new Error('cut: no answer to close')])
    },
  }
}

/** False if the version is not known. */
export function isSince(version: string | undefined, major: number, minor: number = 0): boolean {
  const [first = Number.NaN, second = 0] = (version ?? '').split('.').map((part) => Number.parseInt(part, 10))
  return first > major || (first === major && second >= minor)
}

/** Asks on a channel of its own, because the broker closes the channel of a request that it refuses. */
export async function onOwnChannel<T>(
  connection: AmqpConnection,
  ask: (channel: AmqpChannel) => Promise<T>,
): Promise<T> {
  const channel = await connection.createChannel()
  channel.on('error', () => {})
  const answer = await ask(channel)
  await channel.close()
  return answer
}
