/**
 * Framework envelopes: the types, the time and the data of a message that another framework has sent. (R38)
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import { headerText } from '../../../contracts/broker/read-relay-headers.ts'
import { jsonOf, memberBytes } from './body.ts'
import { cloudEventAttribute, type Data, dataOfEvent, isOwnEvent, type StructuredEvent } from './cloud-event.ts'
import type { BodySettings } from './compression.ts'
import { utf8Body } from './text.ts'

export interface Framed {
  /** Only used if the delivery has no other id, because marks are stored under that one. */
  readonly id?: unknown
  readonly source?: unknown
  /** Further types under which a handler may take it, the most specific first. */
  readonly types: readonly string[]
  readonly time?: unknown
  /** The part that stays the same in a repeat. Without `data`, that is the body. */
  readonly content?: { readonly type: string | undefined; readonly data?: Data | undefined } | undefined
  /** An outbox of this package sent it as a CloudEvent. It counts as the plain message. */
  readonly isOwn?: boolean
}

type Json = Readonly<Record<string, unknown>>

const MASSTRANSIT = 'application/vnd.masstransit+json'
const MASSTRANSIT_TYPES = 'MT-MessageType'
const NSERVICEBUS_TYPES = 'NServiceBus.EnclosedMessageTypes'
/** Recent releases of Debezium send it. Without it, a header `id` may be Spring's, which changes with each send. */
const DEBEZIUM = '__debezium.context.connectorName'
export const FRAMEWORK_HEADERS: readonly string[] = [MASSTRANSIT_TYPES, NSERVICEBUS_TYPES, DEBEZIUM]
/** A body without one of these is in no envelope, and is not parsed. */
const SIGNS = ['"specversion"', '"urn:message:', '"detail-type"'].map((sign) => Buffer.from(sign))

/**
 * Never throws: an envelope that cannot be read is a plain body.
 *
 * @param headers - The result of `headersMatter`.
 */
export function framedOf(
  delivery: Delivery,
  event: StructuredEvent | undefined,
  settings: BodySettings,
  headers: boolean,
): Framed | undefined {
  if (event !== undefined) return ofEvent(event.members, event.bytes)
  const named = headers ? ofHeaders(delivery) : undefined
  // Other senders are spared the search.
  const mayBeWrapped =
    delivery.messageId === undefined || settings.unwrap === true || delivery.contentType?.startsWith(MASSTRANSIT)
  if (named?.content !== undefined || mayBeWrapped !== true) return named
  try {
    return ofEnvelope(utf8Body(delivery, settings)) ?? named
  } catch {
    return named
  }
}

/** Recognises an envelope by its members, because Dapr calls it `text/plain` and most senders on SQS name no content type. */
export function ofEnvelope(bytes: Uint8Array): Framed | undefined {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  if (!SIGNS.some((sign) => buffer.includes(sign))) return undefined
  const json = objectOf(jsonOf(() => bytes))
  if (['specversion', 'id', 'source', 'type'].every((name) => isText(json[name]))) return ofEvent(json, bytes)
  return ofMassTransit(json, bytes) ?? ofEventBridge(json, bytes)
}

function ofHeaders({ headers, type }: Delivery): Framed | undefined {
  const id = cloudEventAttribute(headers, 'id')
  if (id !== undefined) {
    const named = cloudEventAttribute(headers, 'type')
    const isOwn = isOwnEvent(id, cloudEventAttribute(headers, 'eoid'))
    return { types: [], content: { type: isText(named) ? named : type }, isOwn }
  }
  const types = headerText(headers[MASSTRANSIT_TYPES])
  if (types !== undefined) return { id: headerText(headers['MessageId']), types: listed(types) }
  if (headers[DEBEZIUM] !== undefined) {
    // Its JSON converter for headers writes quotes.
    return { id: headerText(headers['id'])?.replace(/^"(.*)"$/, '$1'), types: [] }
  }
  // The adapter for SQS has unpacked these headers.
  const enclosed = headerText(headers[NSERVICEBUS_TYPES])
  return enclosed === undefined ? undefined : { types: listed(enclosed).map(withoutAssembly) }
}

function ofEvent(event: Json, bytes: Uint8Array): Framed {
  const { id, source, type, time, topic } = event
  const isOwn = isOwnEvent(id, event['eoid'])
  return {
    id,
    source: isOwn ? undefined : source,
    types: (type === 'com.dapr.event.sent' ? [topic, type] : [type]).filter(isText),
    time,
    content: { type: isText(type) ? type : undefined, data: dataOfEvent(event, bytes) },
    isOwn,
  }
}

/** A scheduled redelivery has a new id, time, host and headers. */
function ofMassTransit(envelope: Json, bytes: Uint8Array): Framed | undefined {
  const { messageType, messageId, sentTime, headers } = envelope
  const types = Array.isArray(messageType) ? messageType.filter(isText) : []
  const data = types[0]?.startsWith('urn:message:') === true ? jsonMember(bytes, 'message') : undefined
  if (data === undefined) return undefined
  const id = objectOf(headers)['MT-OriginalMessageId'] ?? messageId
  return { id, types, time: sentTime, content: { type: types[0], data } }
}

function ofEventBridge(event: Json, bytes: Uint8Array): Framed | undefined {
  const { id, time, account, 'detail-type': type } = event
  const data = isText(type) && isText(account) ? jsonMember(bytes, 'detail') : undefined
  if (data === undefined || !isText(type)) return undefined
  return { id, types: [type], time, content: { type, data } }
}

/** `Sales.Paid, Sales, Version=1.0.0.0` becomes `Sales.Paid`. The arguments of a generic type have commas too. */
function withoutAssembly(name: string): string {
  const comma = name.indexOf(',', name.lastIndexOf(']') + 1)
  return comma === -1 ? name : name.slice(0, comma)
}

function listed(types: string): string[] {
  return types
    .split(';')
    .map((type) => type.trim())
    .filter(isText)
}

function jsonMember(bytes: Uint8Array, name: string): Data | undefined {
  const member = memberBytes(bytes, name)
  return member && { bytes: member, contentType: 'application/json' }
}

function objectOf(value: unknown): Json {
  return typeof value === 'object' && value !== null ? (value as Json) : {}
}

function isText(value: unknown): value is string {
  return typeof value === 'string' && value !== ''
}

/** The delivery as it would be without its envelope. An encoding belongs to the envelope, unless our own relay made that. */
export function innerOf(delivery: Delivery, { content, isOwn }: Framed): Delivery {
  if (content === undefined) return delivery
  const { type, data } = content
  if (data === undefined) return { ...delivery, type }
  const inner = { ...delivery, type, body: data.bytes, contentType: data.contentType }
  return isOwn === true ? inner : { ...inner, headers: {}, contentEncoding: undefined }
}

/** Whether `body` and `ignoreMembers` start at the data. Otherwise they are as in releases without `unwrap`. */
export function isUnwrapped({ isOwn }: Framed, { unwrap }: BodySettings): boolean {
  return unwrap === true || isOwn === true
}
