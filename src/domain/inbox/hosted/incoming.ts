/**
 * Incoming: a message of a host becomes the delivery that a broker adapter would have made of it.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import { deliveryOf, headerText, ofString } from '../../../contracts/broker/read-relay-headers.ts'
import { stringifyExactly } from '../../../shared/exact-json.ts'
import { describe, refuseUnknownOptions } from '../../../shared/options.ts'
import type { InboxMessage } from './options.ts'

const TYPES: Readonly<Record<Exclude<keyof InboxMessage, 'id' | 'body'>, string>> = {
  type: 'string',
  topic: 'string',
  headers: 'object',
  contentType: 'string',
  contentEncoding: 'string',
  orderingKey: 'string',
  deliveryCount: 'number',
  redelivered: 'boolean',
  sentAtMs: 'number',
  seenAtMs: 'number',
  source: 'string',
  replyTo: 'string',
  correlationId: 'string',
}
const MEMBERS = ['id', 'body', ...Object.keys(TYPES)]

/** @throws {TypeError} naming the member. */
export function incoming(where: string, message: InboxMessage): Delivery {
  refuseUnknownOptions(where, message, MEMBERS)
  const members: Record<string, unknown> = {}
  for (const [name, type] of Object.entries(TYPES)) {
    const value = message[name as keyof typeof TYPES] ?? undefined
    if (value !== undefined && typeof value !== type) {
      throw new TypeError(`${where}: ${name} of a message must be of type ${type}, got ${describe(value)}`)
    }
    members[name] = value
  }
  const given = members as Partial<Delivery>
  // A Map, a Headers object or a list has no members by name, so the id and the type would be missing.
  if (given.headers !== undefined && Symbol.iterator in given.headers) {
    throw new TypeError(`${where}: headers of a message takes an object by name, such as Object.fromEntries(headers)`)
  }
  const deliveryCount = finite(given.deliveryCount)
  const isBytes = ArrayBuffer.isView(message.body) || message.body instanceof ArrayBuffer
  const delivery = deliveryOf({
    ...given,
    messageId: idOf(where, message.id),
    body: bytesOf(where, message.body),
    headers: given.headers ?? {},
    topic: given.topic ?? given.type ?? '',
    source: given.source ?? 'inbox',
    deliveryCount,
    redelivered: given.redelivered ?? (deliveryCount ?? 0) > 0,
    sentAtMs: finite(given.sentAtMs),
    seenAtMs: finite(given.seenAtMs),
  })
  return isBytes ? delivery : ofString(delivery)
}

/** Callers compute these from members that a host may leave out. */
function finite(value: number | undefined): number | undefined {
  return Number.isFinite(value) ? value : undefined
}

function idOf(where: string, id: InboxMessage['id']): string | undefined {
  if (id === undefined || id === null || typeof id === 'string') return id ?? undefined
  // Two binary ids could give the same text.
  if (id instanceof Uint8Array) return headerText(id) ?? (Buffer.from(id).toString('hex') || undefined)
  // A larger number may have been rounded to the id of another message.
  if (typeof id === 'number') return Number.isSafeInteger(id) ? String(id) : undefined
  throw new TypeError(`${where}: id of a message takes text, bytes or a number, got ${describe(id)}`)
}

function bytesOf(where: string, body: unknown): Uint8Array {
  if (ArrayBuffer.isView(body)) return Buffer.from(body.buffer, body.byteOffset, body.byteLength)
  if (body instanceof ArrayBuffer) return Buffer.from(body)
  if (body === undefined || body === null) return Buffer.alloc(0)
  // Its JSON lacks the content, and the mark would then keep the real message from being applied.
  if (typeof body === 'function' || (typeof body === 'object' && isUnread(body))) {
    throw new TypeError(
      `${where}: body of a message takes bytes, text or parsed JSON. Await a promise, and read a stream`,
    )
  }
  return Buffer.from(typeof body === 'string' ? body : stringifyExactly(body))
}

/** A promise, a stream, or a Blob, Request or Response. */
function isUnread(body: object): boolean {
  return ['then', 'arrayBuffer', Symbol.asyncIterator].some((name) => typeof Reflect.get(body, name) === 'function')
}
