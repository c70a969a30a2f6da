/**
 * Headers: how a message keeps its id, topic, time and ordering key on a broker that has no fields for them.
 *
 * @module
 */

import type { Delivery, OutgoingMessage } from '../../../contracts/broker/contract.ts'

export const ORDERING_KEY_HEADER = 'eo-ordering-key'
/** When the message was added, in milliseconds. */
export const CREATED_AT_HEADER = 'eo-created-at'
const ID_HEADER = 'eo-id'
const TOPIC_HEADER = 'eo-topic'
const CONTENT_TYPE_HEADER = 'content-type'

/** The user's headers and ours. `deliveryOf` reads them back. */
export function headersOf(message: OutgoingMessage): Record<string, string> {
  const headers: Record<string, string> = {
    ...message.headers,
    [ID_HEADER]: message.id,
    [TOPIC_HEADER]: message.topic,
    [CREATED_AT_HEADER]: String(message.createdAtMs),
    [CONTENT_TYPE_HEADER]: message.contentType,
  }
  // A header copied from a consumed message would give this one the other's ordering key.
  if (message.orderingKey !== null) headers[ORDERING_KEY_HEADER] = message.orderingKey
  else if (ORDERING_KEY_HEADER in headers) delete headers[ORDERING_KEY_HEADER]
  return headers
}

/** What the broker itself says about a delivery. `topic` is used for a message of another sender. */
export type Native = Pick<Delivery, 'body' | 'headers' | 'source' | 'topic' | 'redelivered'> & {
  readonly [Name in keyof Delivery]?: Delivery[Name] | undefined
}

/** Our headers win over the broker's own fields, because tools that move a message keep only the headers. */
export function deliveryOf(native: Native): Delivery {
  const text = (name: string) => headerText(native.headers[name])
  const topic = text(TOPIC_HEADER)
  const createdAtMs = Number(text(CREATED_AT_HEADER))
  return {
    body: native.body,
    headers: native.headers,
    source: native.source,
    redelivered: native.redelivered,
    deliveryCount: native.deliveryCount,
    seenAtMs: native.seenAtMs,
    topic: topic ?? native.topic,
    type: topic ?? native.type,
    messageId: text(ID_HEADER) ?? native.messageId,
    contentType: text(CONTENT_TYPE_HEADER) ?? native.contentType,
    contentEncoding: native.contentEncoding,
    sentAtMs: Number.isSafeInteger(createdAtMs) ? createdAtMs : native.sentAtMs,
    orderingKey: text(ORDERING_KEY_HEADER) ?? native.orderingKey,
    replyTo: native.replyTo ?? text('eo-reply-to'),
    correlationId: native.correlationId ?? text('eo-correlation-id'),
  }
}

/** A header that is text or bytes; of a repeated one, the last. Undefined if it is missing or empty. */
export function headerText(value: unknown): string | undefined {
  const last: unknown = Array.isArray(value) ? value.at(-1) : value
  const text = last instanceof Uint8Array ? Buffer.from(last.buffer, last.byteOffset, last.length).toString() : last
  return typeof text === 'string' && text !== '' ? text : undefined
}
