/**
 * Message: the argument of `outbox.add`, and the row that it becomes.
 *
 * A message that a broker or the database would refuse must fail its own work, not a relay hours later. So it is
 * checked here, against the limits that AMQP, Kafka headers and PostgreSQL text share.
 *
 * @module
 */

import type { OutboxRow } from '../../contracts/store/outbox/outbox-store.ts'
import { randomUUID } from '../../shared/crypto.ts'
import { choiceOption, describe, refuseUnknownOptions, shown } from '../../shared/options.ts'
import { isPlain } from '../../shared/unknown-values.ts'
import { jsonPayload } from './json-payload.ts'
import { type OutboxLimits, refuseWithDebezium } from './options.ts'

/** A message to publish after the transaction has committed. */
export interface Message {
  /** Routing key, topic or subject, for example `order.created.v1`. 1 to 255 bytes. */
  readonly topic: string
  /** Plain JSON data, or bytes together with `contentType`. */
  readonly payload: unknown
  /** Messages with the same ordering key are published in the order of their transactions. 1 to 255 bytes. */
  readonly orderingKey?: string | undefined
  /** Headers for the broker. At most 64 with 16 KiB in total; names are visible ASCII. */
  readonly headers?: Readonly<Record<string, string>> | undefined
  /**
   * UUID of the message. Default: a new one, which a step that runs again repeats for equal content. Each send has the same one.
   *
   * @remarks
   * After lost commits, a step repeats its ids if the database still has its run. So do ticks, and the jobs that such steps start.
   * These events get new ids unless you set one, so a consumer applies them again:
   *
   * - an event with changed content, such as the current time or a serial id;
   * - an event of a lost request, of a message's or listener's handler, or of a job whose start was lost with one of these;
   * - an event of a `handleBatch` with several jobs, of a lost refund job, or of a lost later run of `latest`;
   * - an event of a tick or job that is started again under a new secret or encryption key.
   *
   * Two copies of a database, or two that 0.7.0 has created, give equal events of the same tick the same id. If they publish to one
   * consumer, name the sender in the payload.
   */
  readonly id?: string | undefined
  /** Default `application/json`; required if the payload is bytes. */
  readonly contentType?: string | undefined
  /**
   * `at-most-once`: the message may be lost, and is never published twice. It takes no `orderingKey`. Default
   * `at-least-once`.
   *
   * @remarks
   * The relay deletes an `at-most-once` message before it publishes it, so a crash in between loses it. While the
   * broker is known to be down, the message waits.
   *
   * - A refused or unconfirmed message is reported as `dropped`. It is never parked, and stops no other message. If
   *   `windowMax` of them are unconfirmed for a second, further ones are dropped.
   * - If the broker's client repeats requests by itself, the relay quarantines the message as `invalid`, and no
   *   listener gets it. Use RabbitMQ, kafkajs, a client of AWS with `maxAttempts: 1`, or one of Service Bus with
   *   `maxRetries: 0`.
   * - The broker may still deliver the message again if its receiver dies. A restored backup or a fail-over to a
   *   lagging standby can bring it back.
   */
  readonly delivery?: 'at-least-once' | 'at-most-once' | undefined
  /** The queue to which a consumer with `replies` sends its result. 1 to 255 bytes. */
  readonly replyTo?: string | undefined
  /** The reply has it too. Default there: the id of this message. 1 to 255 bytes. */
  readonly correlationId?: string | undefined
  /**
   * On Kafka the record has no value, so a compacted topic forgets its `orderingKey`. Other brokers and listeners get the
   * JSON `null`. It needs `payload: null` and an `orderingKey`, and takes no `contentType`. Default false.
   */
  readonly tombstone?: boolean | undefined
}

/** Replaces the random ids in a step (../job/step/event-ids.ts). */
export interface EventIds {
  take(content: unknown): string
  /** Its message was rolled back. */
  giveBack(id: string): void
}

const MEMBERS = [
  'topic',
  'payload',
  'orderingKey',
  'headers',
  'id',
  'contentType',
  'delivery',
  'replyTo',
  'correlationId',
  'tombstone',
]
const DELIVERIES = ['at-least-once', 'at-most-once'] as const
/** Goes before the encoding of a row that is published at most once (../relay/at-most-once.ts). */
export const AT_MOST_ONCE = 'at-most-once:'
/** Longest topic, ordering key and content type, UTF-8 bytes: AMQP short strings. */
export const SHORT_TEXT_BYTES_MAX = 255
export const HEADERS_MAX = 64
export const HEADERS_BYTES_MAX = 16_384
const HEADER_NAME = /^[!-~]{1,128}$/
/**
 * Names with a meaning to brokers or to us: routing a copy elsewhere (CC, BCC), counting or delaying deliveries, and
 * the headers of our own publishers (eo-..., and ce-eoid, whose copy would give a new message the id of the old one).
 */
const RESERVED_HEADER =
  /^(cc|bcc|__proto__|eo-.*|c(e|loudevents)[-_:]eoid|x-(death|delay|delivery-count|acquired-count|opt-.*|stream-.*|(first|last)-death-.*))$/i
const UUID = /^[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}$/i
/** C0 controls, DEL and C1 controls. */
const CONTROL = /[^ -~\xa0-\uffff]/
const CONTENT_TYPE = /^[!-~]+\/[!-~](?:[ -~]*[!-~])?$/

/**
 * The row that a message becomes.
 *
 * @throws {TypeError} naming the member: unknown members, a topic or key over its limit or with control characters,
 *   reserved or malformed headers, an id that is not a UUID, a payload that JSON cannot keep or that is over
 *   `payloadBytesMax`, bytes without a content type.
 */
export function toRow(message: Message, limits: OutboxLimits, operationId?: string, ids?: EventIds): OutboxRow {
  if (typeof message !== 'object' || message === null) {
    throw new TypeError(`outbox.add takes a message or a list of messages, got ${describe(message)}`)
  }
  refuseUnknownOptions('message', message, MEMBERS)
  const topic = shortText('message.topic', message.topic)
  const orderingKey = message.orderingKey === undefined ? null : shortText('message.orderingKey', message.orderingKey)
  const isOnce = choiceOption('message.delivery', message.delivery, DELIVERIES, 'at-least-once') === 'at-most-once'
  if (isOnce && orderingKey !== null) throw new TypeError('a message that is sent at most once takes no orderingKey')
  const { text, encoding, contentType, bytes } = isTombstone(message) ? TOMBSTONE : body(message)
  if (isOnce) refuseWithDebezium(limits, 'message.delivery "at-most-once"')
  if (encoding === 'tombstone') refuseWithDebezium(limits, 'message.tombstone')
  if (encoding === 'base64') refuseWithDebezium(limits, 'a message.payload of bytes')
  if (bytes > limits.payloadBytesMax) {
    throw new TypeError(
      `message.payload of topic "${topic}" has ${bytes} bytes, more than ${limits.payloadBytesMax} (outbox.payloadBytesMax)`,
    )
  }
  const content = [topic, orderingKey, encoding === 'text' ? message.payload : text]
  const id = message.id === undefined ? (ids?.take(content) ?? newId(operationId)) : uuid(message.id)
  const row: OutboxRow = {
    id,
    lane: laneOf(orderingKey ?? id, limits.lanes),
    topic,
    orderingKey,
    payload: text,
    encoding: isOnce && encoding !== 'tombstone' ? `${AT_MOST_ONCE}${encoding}` : encoding,
    contentType,
    headers: withReplyHeaders(headersText(message.headers), message),
  }
  return limits.readBy === 'debezium' ? { ...row, isCaptured: true, slot: limits.capture?.slot } : row
}

/**
 * Every new id begins like that of its operation, so a timeline finds that by the primary key. These 16 bits leave 15 candidates among a
 * million operations, and 80 derived bits for the event of a step.
 */
export const SHARED_ID_CHARS = 4
/**
 * A random id shares 48 bits, and keeps 74 random ones. After lost commits, `doubt_origin` knows by them which events come from the
 * repeat of a lost request.
 */
const ORIGIN_CHARS = 13

function newId(operationId: string | undefined): string {
  const random = randomUUID()
  return operationId === undefined ? random : operationId.slice(0, ORIGIN_CHARS) + random.slice(ORIGIN_CHARS)
}

/** Lane of a key: FNV-1a over its UTF-8 bytes, so that any program can compute it. */
export function laneOf(key: string, lanes: number): number {
  if (lanes === 1) return 0
  let hash = 0x811c9dc5
  for (const byte of Buffer.from(key, 'utf8')) hash = Math.imul(hash ^ byte, 0x01000193)
  return (hash >>> 0) % lanes
}

interface Body {
  readonly text: string
  readonly encoding: 'text' | 'base64' | 'tombstone'
  readonly contentType: string
  readonly bytes: number
}

/** Only the encoding distinguishes a tombstone from a message whose payload is `null`. */
const TOMBSTONE: Body = { text: 'null', encoding: 'tombstone', contentType: 'application/json', bytes: 4 }

function isTombstone({ tombstone, payload, orderingKey, contentType }: Message): boolean {
  if (tombstone === undefined || tombstone === false) return false
  if (tombstone !== true) throw new TypeError(`message.tombstone takes true or false, got ${describe(tombstone)}`)
  if (payload === null && orderingKey !== undefined && contentType === undefined) return true
  throw new TypeError('message.tombstone needs payload: null and an orderingKey, and takes no contentType')
}

function body({ payload, contentType }: Message): Body {
  if (contentType !== undefined) {
    shortText('message.contentType', contentType)
    if (!CONTENT_TYPE.test(contentType))
      throw new TypeError(`message.contentType must be a media type, as type/subtype, got ${shown(contentType)}`)
  }
  if (payload instanceof Uint8Array) {
    if (contentType === undefined) throw new TypeError('message.contentType is required when the payload is bytes')
    const bytes = Buffer.from(payload.buffer, payload.byteOffset, payload.byteLength)
    return { text: bytes.toString('base64'), encoding: 'base64', contentType, bytes: bytes.byteLength }
  }
  const text = jsonPayload(payload)
  return { text, encoding: 'text', contentType: contentType ?? 'application/json', bytes: Buffer.byteLength(text) }
}

/** The row has no columns for these members. */
function withReplyHeaders(headers: string, { replyTo, correlationId }: Message): string {
  if (replyTo === undefined && correlationId === undefined) return headers
  const all = JSON.parse(headers) as Record<string, string>
  if (replyTo !== undefined) all['eo-reply-to'] = shortText('message.replyTo', replyTo)
  if (correlationId !== undefined) all['eo-correlation-id'] = shortText('message.correlationId', correlationId)
  return JSON.stringify(all)
}

function headersText(headers: Message['headers']): string {
  if (headers === undefined) return '{}'
  // A Map or a Headers object has no members, so its entries would be dropped silently.
  if (typeof headers !== 'object' || headers === null || !isPlain(headers)) {
    throw new TypeError(`message.headers takes a plain object of strings, got ${describe(headers)}`)
  }
  const names = Object.keys(headers)
  if (names.length > HEADERS_MAX) {
    throw new TypeError(`message.headers has ${names.length} members, more than ${HEADERS_MAX}`)
  }
  let bytes = 0
  for (const name of names) {
    const value: unknown = headers[name]
    if (!HEADER_NAME.test(name))
      throw new TypeError('a name in message.headers must be 1 to 128 visible ASCII characters')
    if (RESERVED_HEADER.test(name) || name === '__proto__')
      throw new TypeError(`message.headers: "${name}" is reserved`)
    if (typeof value !== 'string' || value.includes('\0') || !value.isWellFormed()) {
      throw new TypeError(`message.headers["${name}"] must be text without U+0000 and lone surrogates`)
    }
    bytes += name.length + Buffer.byteLength(value)
  }
  if (bytes > HEADERS_BYTES_MAX) {
    throw new TypeError(`message.headers has ${bytes} bytes, more than ${HEADERS_BYTES_MAX}`)
  }
  return names.length === 0 ? '{}' : JSON.stringify(headers)
}

export function shortText(where: string, value: unknown): string {
  if (typeof value !== 'string' || value === '') {
    throw new TypeError(`${where} takes a non-empty string, got ${value === '' ? 'an empty one' : describe(value)}`)
  }
  if (Buffer.byteLength(value) > SHORT_TEXT_BYTES_MAX) {
    throw new TypeError(`${where} has ${Buffer.byteLength(value)} bytes, more than ${SHORT_TEXT_BYTES_MAX}`)
  }
  if (CONTROL.test(value) || !value.isWellFormed()) {
    throw new TypeError(`${where} contains control characters or lone surrogates`)
  }
  return value
}

function uuid(value: unknown): string {
  if (typeof value !== 'string' || !UUID.test(value)) throw new TypeError('message.id must be a UUID')
  return value.toLowerCase()
}
