/**
 * Read relay headers: reads a message's id, topic, time and ordering key from the headers that a relay has written. Adapters and an
 * inbox share it, so a message has the same mark in both.
 *
 * @module
 */

import { Buffer, isUtf8 } from 'node:buffer'
import { asUtf8Type } from '../../shared/charset.ts'
import type { Delivery } from './contract.ts'

/** Header with the ordering key. Consistent-hash exchanges can route by it. */
export const ORDERING_KEY_HEADER = 'eo-ordering-key'
/** When the message was added, in milliseconds. */
export const CREATED_AT_HEADER = 'eo-created-at'
export const ID_HEADER = 'eo-id'
export const TOPIC_HEADER = 'eo-topic'
export const CONTENT_TYPE_HEADER = 'content-type'
/** Debezium can only copy a column, so the user's headers arrive as one JSON object. */
const PACKED_HEADER = 'eo-headers'

/** What the broker itself says about a delivery. `topic` is used for a message of another sender. */
export type Native = Pick<Delivery, 'body' | 'headers' | 'source' | 'topic' | 'redelivered'> & {
  readonly [Name in keyof Delivery]?: Delivery[Name] | undefined
}

/** Our headers win over the broker's own fields, because tools that move a message keep only the headers. */
export function deliveryOf(native: Native): Delivery {
  const headers = native.headers[PACKED_HEADER] === undefined ? native.headers : unpacked(native.headers)
  const text = (name: string) => headerText(headers[name])
  const topic = text(TOPIC_HEADER)
  const createdAtMs = Number(text(CREATED_AT_HEADER))
  return {
    body: native.body,
    headers,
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

/** For a body that came as a string: it is UTF-8 now, and must not be decoded by the charset that it had at its sender. */
export function ofString(delivery: Delivery): Delivery {
  const contentType = asUtf8Type(delivery.contentType)
  return contentType === delivery.contentType ? delivery : { ...delivery, contentType }
}

/**
 * A header that is text or bytes; of a repeated one, the last. Undefined if it is missing, empty or not UTF-8: two binary ids
 * could give the same text.
 */
export function headerText(value: unknown): string | undefined {
  const last: unknown = Array.isArray(value) ? value.at(-1) : value
  const text =
    last instanceof Uint8Array && isUtf8(last)
      ? Buffer.from(last.buffer, last.byteOffset, last.length).toString()
      : last
  return typeof text === 'string' && text !== '' ? text : undefined
}

/** As from a relay, the content type of the message replaces a header of that name. An unreadable header stays as it is. */
function unpacked(headers: Delivery['headers']): Delivery['headers'] {
  const { [PACKED_HEADER]: packed, ...others } = headers
  try {
    const own: unknown = JSON.parse(headerText(packed) ?? '')
    if (typeof own !== 'object' || own === null || Array.isArray(own)) return headers
    const contentType = others[CONTENT_TYPE_HEADER]
    return { ...others, ...own, ...(contentType !== undefined && { [CONTENT_TYPE_HEADER]: contentType }) }
  } catch {
    return headers
  }
}
