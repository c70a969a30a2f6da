/**
 * Classifies errors of a channel or connection, so that a bad message and an outage are never mistaken for each other.
 *
 * @module
 */

import { reasonOf } from '../kit/error-text.ts'
import type { AmqpError } from './amqp.ts'

const BASIC_CLASS = 60
const PUBLISH_METHOD = 40
const PRECONDITION_FAILED = 406
const ACCESS_REFUSED = 403

/**
 * Whose fault a lost channel was.
 * - `size`: a message over the broker's max_message_size; those above the limit can never be sent.
 * - `topic`: this connection's user may not publish under that topic; counts against those messages only.
 * - `message`: some message on its way, but the broker does not say which.
 * - `none`: connection, channel or set-up; counts against no message.
 */
export type Blame =
  | { readonly kind: 'size'; readonly bytesMax: number }
  | { readonly kind: 'topic'; readonly topic: string }
  | { readonly kind: 'message' | 'none' }

/** Parses the broker's error text for a closed channel. The texts are the same from RabbitMQ 3.8 to 4.x. */
export function blameOf(error: AmqpError | undefined): Blame {
  if (error === undefined) return { kind: 'none' }
  const size = /message size \d+ is larger than configured max size (\d+)/.exec(error.message)
  if (size !== null) return { kind: 'size', bytesMax: Number(size[1]) }
  if (error.code === ACCESS_REFUSED) {
    const topic = /access to topic '(.*)' in exchange/.exec(error.message)
    return topic?.[1] === undefined ? { kind: 'none' } : { kind: 'topic', topic: topic[1] }
  }
  const byPublish = error.classId === BASIC_CLASS && error.methodId === PUBLISH_METHOD
  return byPublish && error.code === PRECONDITION_FAILED ? { kind: 'message' } : { kind: 'none' }
}

/**
 * RabbitMQ 3.10 closes the connection with an internal error if it cannot decode a direct reply-to address. The sender of a
 * request chooses that address, and each further try would end the other replies on the connection too.
 */
export function isDamagedAddress(queue: string | undefined, reason: string): boolean {
  return queue?.startsWith('amq.rabbitmq.reply-to.') === true && reason.includes('541 (INTERNAL-ERROR)')
}

/** The limit in milliseconds when the broker closed the channel because a delivery was held too long (B69). */
export function consumerTimeoutMs(reason: string): number | undefined {
  const match = /delivery acknowledgement on channel \d+ timed out\. Timeout value used: (\d+) ms/.exec(reason)
  return match === null ? undefined : Number(match[1])
}

/** RabbitMQ closes the socket without a reason if it refuses the client's frame size. The error says when that happened. */
export function connectError(error: unknown): unknown {
  const reason = reasonOf(error)
  if (!/ECONNRESET|Socket closed abruptly during opening handshake/.test(reason)) return error
  return /* quotes data */ new Error(`the connection was closed during the handshake: ${reason}`, { cause: error })
}
