/**
 * Message: the form of a message on SQS and SNS, and the way back.
 *
 * Both take only text without control characters, and ten attributes with plain names and values that are not empty. A
 * message that fits travels as it is, so any consumer can read it. Otherwise `eo-encoding` says how the body is written, and
 * `eo-headers` holds the other headers as JSON.
 *
 * @module
 */

import { isUtf8 } from 'node:buffer'
import type { Delivery, OutgoingMessage } from '../../../contracts/broker/contract.ts'
import { hash } from '../../../shared/crypto.ts'
import { isRecord } from '../../../shared/unknown-values.ts'
import { deliveryOf, headersOf, headerText, ofString } from '../kit/headers.ts'

/** The members that entries of `SendMessageBatch` and `PublishBatch` share. */
export interface SqsFields {
  readonly MessageAttributes: Record<string, { DataType: string; StringValue: string }>
  readonly MessageGroupId?: string
  readonly MessageDeduplicationId?: string
}

export interface Wire {
  readonly body: string
  readonly fields: SqsFields
  /** As AWS counts them: the body, and the name, type and value of each attribute. */
  readonly bytes: number
}

/** A message attribute as the SDK, a Lambda event or a notification of SNS spells it. */
export interface SqsAttribute {
  readonly StringValue?: string | undefined
  readonly BinaryValue?: Uint8Array | undefined
  readonly stringValue?: string | null | undefined
  /** Base64. */
  readonly binaryValue?: string | null | undefined
  readonly Type?: string | undefined
  readonly Value?: string | undefined
}

/** A received message, with the names that a record of a Lambda event has. */
export interface SqsRecord {
  readonly messageId?: string | undefined
  readonly body?: string | undefined
  readonly attributes?:
    | {
        readonly ApproximateReceiveCount?: string | undefined
        readonly SentTimestamp?: string | undefined
        readonly MessageGroupId?: string | undefined
        readonly MessageDeduplicationId?: string | undefined
      }
    | undefined
  readonly messageAttributes?: Readonly<Record<string, SqsAttribute>> | undefined
}

/** With more, SQS refuses a message, and SNS drops it for a subscription with raw delivery. */
const ATTRIBUTES_MAX = 10
const ENCODING = 'eo-encoding'
const PACKED = 'eo-headers'
const NSERVICEBUS_PACKED = 'NServiceBus.AmazonSQS.Headers'
const NSERVICEBUS_EMPTY = 'empty message'
const ATTRIBUTE_NAME = /^(?!aws\.|amazon\.|\.)(?!.*\.\.)[\w.-]{1,256}(?<!\.)$/i
/** The characters that XML 1.0 lacks. */
const FORBIDDEN = /[^\t\n\r\x20-\ud7ff\ue000-\ufffd\u{10000}-\u{10ffff}]/u
const TEXT_TYPE = /^text\/|[/+](json|xml)\s*(;|$)/i
const FIFO_ID = /^[!-~]{1,128}$/

/** AWS requires this ending of FIFO queues and topics, and refuses it for others. */
export const isFifo = (name: string): boolean => name.endsWith('.fifo')

/** The name of a queue or topic: the last part of its URL or ARN. */
export const nameOf = (address: string): string => address.split(/[/:]/).findLast((part) => part !== '') ?? ''

/** @param destination - The URL of the queue or the ARN of the topic. */
export function toWire(message: OutgoingMessage, destination: string): Wire {
  const { body, encoding } = bodyOf(message)
  const { [ENCODING]: _, [PACKED]: __, ...headers } = headersOf(message)
  // The first ones become attributes, and filter policies of SNS see only those.
  const first = { 'eo-id': message.id, 'eo-topic': message.topic, ...(encoding && { [ENCODING]: encoding }) }
  const attributes = packed([
    ...Object.entries(first),
    ...Object.entries(headers).filter(([name]) => !Object.hasOwn(first, name)),
  ])
  const MessageAttributes = Object.fromEntries(
    attributes.map(([name, StringValue]) => [name, { DataType: 'String', StringValue }]),
  )
  const bytes = attributes.reduce(
    (sum, [name, value]) => sum + Buffer.byteLength(`${name}String${value}`),
    Buffer.byteLength(body),
  )
  if (!isFifo(nameOf(destination))) return { body, fields: { MessageAttributes }, bytes }
  // One group for all messages without a key would let only one consumer work at a time.
  const MessageGroupId = fifoId(message.orderingKey ?? message.id)
  // With the id alone, AWS would confirm and drop another message with a used id, and no inbox could quarantine it. (R33)
  const MessageDeduplicationId = fifoId(`${message.id}:${hash('sha256', `${message.topic}\n${body}`, 'hex')}`)
  return { body, fields: { MessageAttributes, MessageGroupId, MessageDeduplicationId }, bytes }
}

/**
 * Never throws: parts that cannot be read stay as they came.
 *
 * The ids of SQS and SNS change when a sender repeats a message, and a deduplication id may be a hash of the body. So they are
 * only headers, which `identify` can choose.
 *
 * @param queue - The name of the queue.
 */
export function toDelivery(record: SqsRecord, queue: string): Delivery {
  const { ApproximateReceiveCount, SentTimestamp, MessageGroupId, MessageDeduplicationId } = record.attributes ?? {}
  const outer = { text: record.body ?? '', headers: valuesOf(record.messageAttributes) }
  const { text, headers: given, topic } = notificationIn(outer) ?? { ...outer, topic: queue }
  const { body, headers } = 'eo-id' in given ? ours({ text, headers: given }) : foreign({ text, headers: given })
  if (record.messageId !== undefined) headers['sqs-message-id'] = record.messageId
  if (MessageDeduplicationId !== undefined) headers['sqs-deduplication-id'] = MessageDeduplicationId
  const receives = wholeNumber(ApproximateReceiveCount)
  const delivery = deliveryOf({
    body,
    headers,
    topic,
    source: queue,
    redelivered: receives !== undefined && receives > 1,
    deliveryCount: receives === undefined ? undefined : Math.max(0, receives - 1),
    sentAtMs: wholeNumber(SentTimestamp),
    // MassTransit's raw JSON.
    messageId: headerText(headers['MessageId']),
    contentType: headerText(headers['Content-Type'] ?? headers['contentType'] ?? headers['NServiceBus.ContentType']),
    // The group of a standard queue is a tenant, and that of our message without a key is its id.
    orderingKey: isFifo(queue) && !('eo-id' in given) ? MessageGroupId : undefined,
  })
  // Our own text has the bytes of its payload, and Base64 those of its sender.
  return 'eo-id' in given || body.byteLength !== Buffer.byteLength(text) ? delivery : ofString(delivery)
}

/** Other consumers can rely on Base64 for every payload of a binary type. */
function bodyOf({ payload, contentType }: OutgoingMessage): { body: string; encoding?: 'base64' | 'empty' } {
  if (payload.length === 0) return { body: '-', encoding: 'empty' }
  if (typeof payload === 'string' && !FORBIDDEN.test(payload)) return { body: payload }
  const bytes = Buffer.from(payload)
  const text = TEXT_TYPE.test(contentType) && isUtf8(bytes) ? bytes.toString() : undefined
  return text === undefined || FORBIDDEN.test(text)
    ? { body: bytes.toString('base64'), encoding: 'base64' }
    : { body: text }
}

function packed(headers: [string, string][]): [string, string][] {
  const fitting = headers.filter(
    ([name, value]) => ATTRIBUTE_NAME.test(name) && value.trim() !== '' && !FORBIDDEN.test(value),
  )
  if (fitting.length === headers.length && headers.length <= ATTRIBUTES_MAX) return headers
  const kept = fitting.slice(0, ATTRIBUTES_MAX - 1)
  const json = JSON.stringify(Object.fromEntries(headers.filter((header) => !kept.includes(header))))
  return [...kept, [PACKED, json.replaceAll('\ufffe', '\\ufffe').replaceAll('\uffff', '\\uffff')]]
}

function fifoId(text: string): string {
  return FIFO_ID.test(text) ? text : `sha256:${hash('sha256', text, 'hex')}`
}

interface Parts {
  readonly text: string
  readonly headers: Record<string, unknown>
}

interface Opened {
  readonly body: Uint8Array
  readonly headers: Record<string, unknown>
}

/** Without raw delivery, SNS puts body and attributes into a JSON document. A payload of ours may look like one. */
function notificationIn({ text, headers }: Parts): (Parts & { readonly topic: string }) | undefined {
  if ('eo-id' in headers || !text.includes('"TopicArn"')) return undefined
  const { Type, TopicArn, Message, MessageId, MessageAttributes } = objectIn(text) ?? {}
  if (Type !== 'Notification' || typeof TopicArn !== 'string' || typeof Message !== 'string') return undefined
  const id = typeof MessageId === 'string' && { 'sns-message-id': MessageId }
  return { text: Message, headers: { ...headers, ...valuesOf(MessageAttributes), ...id }, topic: nameOf(TopicArn) }
}

function ours({ text, headers: given }: Parts): Opened {
  const { [ENCODING]: encoding, ...headers } = unpacked(given, PACKED)
  if (encoding === 'empty') return { body: Buffer.alloc(0), headers }
  return { body: (encoding === 'base64' ? fromBase64(text) : undefined) ?? Buffer.from(text), headers }
}

/** NServiceBus packs its headers into one attribute, or by default wraps them and the body in JSON. */
function foreign({ text, headers }: Parts): Opened {
  if (NSERVICEBUS_PACKED in headers) {
    return { body: Buffer.from(text === NSERVICEBUS_EMPTY ? '' : text), headers: unpacked(headers, NSERVICEBUS_PACKED) }
  }
  const { Headers, Body, S3BodyKey } = (text.includes('"NServiceBus.MessageId"') ? objectIn(text) : undefined) ?? {}
  const body = typeof Body === 'string' ? fromBase64(Body === NSERVICEBUS_EMPTY ? '' : Body) : undefined
  if (body === undefined || !isRecord(Headers)) return { body: Buffer.from(text), headers }
  // A large message has an empty body, and only this key leads to its content.
  const large = typeof S3BodyKey === 'string' && { S3BodyKey }
  return { body, headers: { ...headers, ...Headers, ...large } }
}

function unpacked(headers: Record<string, unknown>, name: string): Record<string, unknown> {
  const { [name]: json, ...others } = headers
  const inner = typeof json === 'string' ? objectIn(json) : undefined
  return inner === undefined ? headers : { ...inner, ...others }
}

function valuesOf(attributes: unknown): Record<string, unknown> {
  const entries = Object.entries(isRecord(attributes) ? attributes : {})
  return Object.fromEntries(entries.flatMap(([name, one]) => (isRecord(one) ? [[name, attributeValue(one)]] : [])))
}

function attributeValue(one: SqsAttribute): unknown {
  const base64 = typeof one.Type === 'string' && one.Type.startsWith('Binary') ? one.Value : one.binaryValue
  const bytes = typeof base64 === 'string' ? fromBase64(base64) : undefined
  return one.StringValue ?? one.stringValue ?? one.BinaryValue ?? bytes ?? one.Value ?? base64
}

/** `Buffer.from` skips what is not Base64, and the quarantine must get all bytes of a damaged message. */
function fromBase64(text: string): Buffer | undefined {
  const bytes = Buffer.from(text, 'base64')
  return bytes.toString('base64') === text ? bytes : undefined
}

export function objectIn(json: string): Record<string, unknown> | undefined {
  try {
    const value: unknown = JSON.parse(json)
    return isRecord(value) ? value : undefined
  } catch {
    return undefined
  }
}

export function wholeNumber(text: string | undefined): number | undefined {
  return /^\d{1,15}$/.test(text ?? '') ? Number(text) : undefined
}
