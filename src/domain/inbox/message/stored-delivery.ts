/**
 * Stored delivery: converts a delivery to and from its form in waiting and quarantine, with header values of every type.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import type { KeptDelivery } from '../../../contracts/store/inbox/inbox-store.ts'
import { shortened } from './identity.ts'

interface Transport {
  readonly headers: unknown
  readonly messageId?: string | undefined
  readonly contentEncoding?: string | undefined
  readonly type?: string | undefined
  readonly orderingKey?: string | undefined
  readonly deliveryCount?: number | undefined
  /** Age at its arrival, milliseconds, if that may be past the retention. */
  readonly ageMs?: number | undefined
  readonly replyTo?: string | undefined
  readonly correlationId?: string | undefined
  /** Every id found, by place. */
  readonly ids: Readonly<Record<string, string>>
}

/** `about` has the type and the key that the consumer uses. The sender's own go into `transport`. */
export function toStored(
  delivery: Delivery,
  about: {
    readonly type: string | undefined
    readonly orderingKey: string | undefined
    readonly ids: Readonly<Record<string, string>>
    readonly ageMs?: number | undefined
  },
): KeptDelivery {
  const transport: Transport = {
    headers: encode(delivery.headers),
    messageId: delivery.messageId,
    contentEncoding: delivery.contentEncoding,
    type: delivery.type,
    orderingKey: delivery.orderingKey,
    deliveryCount: delivery.deliveryCount,
    ageMs: about.ageMs,
    replyTo: delivery.replyTo,
    correlationId: delivery.correlationId,
    ids: about.ids,
  }
  return {
    queue: storable(delivery.source),
    topic: storable(delivery.topic),
    type: about.type === undefined ? undefined : storable(about.type),
    contentType: delivery.contentType === undefined ? undefined : storable(delivery.contentType),
    // Index entries have a size limit, and a sender may use a key of any length.
    orderingKey: about.orderingKey === undefined ? undefined : shortened(storable(about.orderingKey)),
    sentAtMs: isStorableTime(delivery.sentAtMs) ? delivery.sentAtMs : undefined,
    transport: JSON.stringify(transport),
    body: delivery.body,
  }
}

/** The delivery as the broker gave it, marked as redelivered. */
export function retoStored(kept: KeptDelivery): Delivery {
  const transport = readTransport(kept.transport)
  return {
    body: kept.body,
    headers: transport.headers,
    messageId: transport.messageId,
    contentType: kept.contentType,
    contentEncoding: transport.contentEncoding,
    type: transport.type,
    topic: kept.topic,
    source: kept.queue,
    redelivered: true,
    deliveryCount: transport.deliveryCount,
    sentAtMs: kept.sentAtMs,
    orderingKey: transport.orderingKey,
    replyTo: transport.replyTo,
    correlationId: transport.correlationId,
  }
}

/** The `ageMs` that `toStored` got. Most rows have none, and are not parsed a second time. */
export function storedAgeMs({ transport }: KeptDelivery): number | undefined {
  const ageMs = transport.includes('"ageMs"') ? readTransport(transport).ageMs : undefined
  return typeof ageMs === 'number' ? ageMs : undefined
}

/** A damaged row becomes a message without headers, so it can only fail its own handler. */
function readTransport(text: string): Omit<Partial<Transport>, 'headers'> & Pick<Delivery, 'headers'> {
  try {
    const transport = JSON.parse(text) as Transport
    const headers = decode(transport.headers)
    const isTable = typeof headers === 'object' && headers !== null
    return Object.assign(transport, { headers: isTable ? (headers as Record<string, unknown>) : {} })
  } catch {
    return { headers: {} }
  }
}

/** Years 1970 to 9999: a sender may write anything into a timestamp. */
function isStorableTime(ms: number | undefined): boolean {
  return ms !== undefined && ms >= 0 && ms < 253_402_300_800_000
}

/** Makes text valid for every store. Only used for routing data: body and headers are stored unchanged. */
export function storable(text: string): string {
  return text.replaceAll('\0', '\ufffd').toWellFormed()
}

/** A sender can nest thousands of lists in a header, which would overflow the stack. */
const HEADER_DEPTH_MAX = 256

/** Objects, and values that JSON lacks, become `{"$": kind, "v": value}`. Values below `HEADER_DEPTH_MAX` are dropped. */
function encode(value: unknown, depth: number = 0): unknown {
  if (depth > HEADER_DEPTH_MAX) return { $: 'undefined' }
  if (value === undefined) return { $: 'undefined' }
  if (typeof value === 'bigint') return { $: 'bigint', v: value.toString() }
  if (typeof value === 'number' && !Number.isFinite(value)) return { $: 'number', v: String(value) }
  if (Object.is(value, -0)) return { $: 'number', v: '-0' }
  if (value instanceof Uint8Array) return { $: 'bytes', v: Buffer.from(value).toString('base64') }
  if (value instanceof Date) return { $: 'date', v: value.getTime() }
  if (Array.isArray(value)) return value.map((member) => encode(member, depth + 1))
  if (typeof value === 'object' && value !== null) {
    const entries = Object.entries(value).map(([name, member]) => [name, encode(member, depth + 1)] as const)
    // A list of entries, so that a member called __proto__ survives.
    return { $: 'object', v: entries }
  }
  return typeof value === 'function' || typeof value === 'symbol' ? { $: 'undefined' } : value
}

function decode(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(decode)
  if (typeof value !== 'object' || value === null) return value
  const { $: kind, v } = value as { $?: unknown; v?: unknown }
  switch (kind) {
    case 'bigint':
      return BigInt(String(v))
    case 'number':
      return Number(v)
    case 'bytes':
      return Buffer.from(String(v), 'base64')
    case 'date':
      return new Date(v === null ? Number.NaN : Number(v))
    case 'object': {
      const object: Record<string, unknown> = {}
      for (const [name, member] of v as readonly (readonly [string, unknown])[]) {
        Object.defineProperty(object, name, {
          value: decode(member),
          enumerable: true,
          configurable: true,
          writable: true,
        })
      }
      return object
    }
    default:
      return undefined
  }
}
