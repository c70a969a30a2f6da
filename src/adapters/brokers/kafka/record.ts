/**
 * Record: a record of any producer as a delivery.
 *
 * @module
 */

import { isUtf8 } from 'node:buffer'
import type { Delivery } from '../../../contracts/broker/contract.ts'
import { deliveryOf, headerText } from '../kit/headers.ts'
import type { IncomingRecord } from './client.ts'

/** A delivery has no members for these two. */
export const KEY_HEADER = 'eo-kafka-key'
export const POSITION_HEADER = 'eo-kafka-position'
/** The Kafka topic to which a relay has sent the record. */
export const DESTINATION_HEADER = 'eo-kafka-topic'
const EMPTY = Buffer.alloc(0)

export interface Origin {
  readonly source: string
  readonly topic: string
  /** As `topic/partition`. */
  readonly part: string
  readonly idFromOffset: boolean
}

export function deliveryOfRecord(record: IncomingRecord, origin: Origin, redelivered: boolean): Delivery {
  const { key = null, timestamp } = record
  const headers = readableHeaders(record.headers)
  const sentAtMs = Number(timestamp)
  const position = `${origin.part}/${record.offset}`
  headers[POSITION_HEADER] = position
  if (key !== null) headers[KEY_HEADER] = key
  // A topic that is created again repeats its offsets, but not their times.
  const byOffset = origin.idFromOffset ? `${position}@${timestamp}` : undefined
  return deliveryOf({
    body: record.value ?? EMPTY,
    headers,
    source: origin.source,
    topic: origin.topic,
    redelivered,
    // Debezium's outbox router writes `id`, and MassTransit `MessageId`.
    messageId: headerText(headers['id']) ?? headerText(headers['MessageId']) ?? byOffset,
    contentEncoding: headerText(headers['content-encoding']),
    sentAtMs: sentAtMs > 0 ? sentAtMs : undefined,
    orderingKey: key === null || key.length === 0 ? undefined : keyText(key),
  })
}

/** Java writes a number as bytes, mostly zeros, and PostgreSQL stores no such text. */
function keyText(key: Buffer): string {
  const text = readable(key)
  return typeof text === 'string' && !text.includes('\0') ? text : key.toString('hex')
}

/** Not a spread: V8 gives each such copy a hidden class of its own when it gains a member, which slows every reader down. */
function readableHeaders(given: IncomingRecord['headers']): Record<string, unknown> {
  const headers: Record<string, unknown> = {}
  // Assigning `__proto__` would replace the prototype.
  for (const name in given) if (name !== '__proto__') headers[name] = readable(given[name])
  return headers
}

/** Kafka's headers are bytes, and nearly all of them are text. A repeated one is a list. */
function readable(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(readable)
  if (!Buffer.isBuffer(value)) return value
  const text = value.toString()
  return text.includes('\ufffd') && !isUtf8(value) ? value : text
}
