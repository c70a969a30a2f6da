/**
 * CloudEvents: attributes in headers (binary mode) or the whole event in the body (structured mode).
 *
 * @module
 * @see CloudEvents 1.0.2, its JSON format, and its bindings for AMQP, Kafka, HTTP and NATS.
 */

import { CLOUD_EVENT_PREFIXES, isJsonType } from '../../../contracts/broker/cloud-events.ts'
import { headerText } from '../../../contracts/broker/read-relay-headers.ts'
import { asUtf8Type } from '../../../shared/charset.ts'
import { describe } from '../../../shared/options.ts'
import { memberBytes, readJson, UndecodableBody } from './body.ts'

/** The members of a structured event that matter here. */
export interface StructuredEvent {
  readonly id: unknown
  readonly source: unknown
  readonly type: unknown
  readonly specVersion: unknown
  readonly partitionKey: unknown
  readonly time?: unknown
  /** `data` as it is, or the bytes of `data_base64`. */
  readonly data: unknown
  readonly members: Readonly<Record<string, unknown>>
  readonly bytes: Uint8Array
}

export interface Data {
  readonly bytes: Uint8Array
  readonly contentType: string | undefined
}

type Attribute = 'id' | 'source' | 'type' | 'specversion' | 'partitionkey' | 'time' | 'eoid'

const namesOf = (attribute: Attribute) => CLOUD_EVENT_PREFIXES.map((prefix) => prefix + attribute)
const NAMES: Readonly<Record<Attribute, readonly string[]>> = {
  id: namesOf('id'),
  source: namesOf('source'),
  type: namesOf('type'),
  specversion: namesOf('specversion'),
  partitionkey: namesOf('partitionkey'),
  time: namesOf('time'),
  eoid: namesOf('eoid'),
}
const ALL: ReadonlySet<string> = new Set(Object.values(NAMES).flat())
const STRUCTURED = /^application\/cloudevents\+json(?:\s*;|$)/i
const BATCH = /^application\/cloudevents-batch\+json(?:\s*;|$)/i

/** Whether a header is an attribute that is read here. */
export function isCloudEventHeader(name: string): boolean {
  return ALL.has(name)
}

/** An attribute of a binary-mode event, whichever prefix its sender uses. */
export function cloudEventAttribute(headers: Readonly<Record<string, unknown>>, attribute: Attribute): unknown {
  for (const name of NAMES[attribute]) {
    const value = headers[name]
    if (value !== undefined) return headerText(value) ?? value
  }
  return undefined
}

/** Our relay repeats the id in the extension `eoid`. A service that copies the extensions to a new event gives that another id. */
export function isOwnEvent(id: unknown, eoid: unknown): boolean {
  return eoid !== undefined && eoid === id
}

/** The data of a structured event, as the binary mode would carry it. */
export function dataOfEvent(event: StructuredEvent['members'], bytes: Uint8Array): Data {
  const { data, data_base64: base64, datacontenttype } = event
  const contentType = typeof datacontenttype === 'string' ? datacontenttype : undefined
  if (typeof base64 === 'string') return { bytes: Buffer.from(base64, 'base64'), contentType }
  const isText = typeof data === 'string' && contentType !== undefined && !isJsonType(contentType)
  return {
    bytes: isText ? Buffer.from(data) : (memberBytes(bytes, 'data') ?? Buffer.alloc(0)),
    contentType: asUtf8Type(contentType),
  }
}

/**
 * Parses the event if the content type says that the body is one.
 *
 * @throws {UndecodableBody} The body is not an event, or is a batch of events: one delivery is one message here.
 */
export function structuredEvent(contentType: string | undefined, body: () => Uint8Array): StructuredEvent | undefined {
  if (contentType === undefined || !contentType.includes('cloudevents')) return undefined
  if (BATCH.test(contentType)) throw new UndecodableBody('a batch of CloudEvents in one delivery is not supported')
  if (!STRUCTURED.test(contentType)) return undefined
  const bytes = body()
  const event = readJson(bytes)
  if (typeof event !== 'object' || event === null || Array.isArray(event)) {
    throw new UndecodableBody('the body is not a CloudEvent')
  }
  const members = event as Record<string, unknown>
  const { id, source, type, specversion, partitionkey, time, data, data_base64: base64 } = members
  return {
    id,
    source,
    type,
    specVersion: specversion,
    partitionKey: partitionkey,
    time,
    data: typeof base64 === 'string' ? Buffer.from(base64, 'base64') : data,
    members,
    bytes,
  }
}

/**
 * Refuses a structured event without one of the required attributes: each must be a non-empty string. An
 * absent source is not read as an empty one, because the ids of two producers could then collide.
 *
 * @throws {UndecodableBody}
 * @see CloudEvents 1.0.2, Required Attributes.
 */
export function requireComplete({ id, source, specVersion, type }: StructuredEvent): void {
  requireText('id', id)
  requireText('source', source)
  requireText('specversion', specVersion)
  requireText('type', type)
}

/**
 * The same for an event in binary mode. Only id and source are required, because such senders put the type into the
 * message's own property.
 *
 * @throws {UndecodableBody}
 */
export function requireNamed(headers: Readonly<Record<string, unknown>>): void {
  const id = cloudEventAttribute(headers, 'id')
  if (id === undefined && cloudEventAttribute(headers, 'specversion') === undefined) return
  requireText('id', id)
  requireText('source', cloudEventAttribute(headers, 'source'))
}

function requireText(attribute: Attribute, value: unknown): void {
  if (typeof value !== 'string' || value.trim() === '') {
    throw new UndecodableBody(`a CloudEvent needs ${attribute}, a string that is not empty; got ${describe(value)}`)
  }
}
