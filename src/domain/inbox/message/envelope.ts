/**
 * Envelope: a message together with the data that the consumer needs to process it. It is made from a delivery of the
 * broker, or from a row of the waiting table.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import type {
  ClaimedWaiting,
  InboxMark,
  InboxQuarantineReason,
  KeptDelivery,
  WaitingClaim,
} from '../../../contracts/store/inbox/inbox-store.ts'
import { weightMax, weightOf } from '../../../shared/body-weight.ts'
import { hash } from '../../../shared/crypto.ts'
import { describeError, inOwnWords } from '../../../shared/error-name.ts'
import { checkedPartition } from '../../operation/identity.ts'
import { UndecodableBody } from './body.ts'
import { identityInBody } from './body-identity.ts'
import { type StructuredEvent, structuredEvent } from './cloud-event.ts'
import { type BodySettings, inflatedBody } from './compression.ts'
import { type ContentSettings, keyedContent, type MessageContent, messageContent } from './content-fingerprint.ts'
import { type ExpiredMessage, type ExpirySettings, expiredInStore, expiredOnArrival } from './expired.ts'
import { type Framed, framedOf, innerOf } from './framework-envelopes.ts'
import { headersMatter, type Identify, identityOf, idsOf, type MessageIdentity, markId, shortened } from './identity.ts'
import { STAND_IN_SOURCE } from './is-stand-in-id.ts'
import { DeliveredMessage, type ReceivedMessage } from './message.ts'
import { retoStored, storable, storedAgeMs, toStored } from './stored-delivery.ts'
import { utf8Body } from './text.ts'
import { madeAtMs } from './time.ts'

/** A message that can be handled. */
export interface Envelope {
  readonly mark: InboxMark
  /** For the comparison with a stored mark that has another fingerprint. */
  readonly content: MessageContent | undefined
  /** Set if its body is too heavy to be held while it waits. Each attempt then gets a loaded copy of the message. */
  readonly heavy?: { readonly weight: number; copy(message: DeliveredMessage, isLoaded: boolean): DeliveredMessage }
  /** Orders messages within this process. Undefined if no order is needed. */
  readonly key: string | undefined
  /** The broker's delivery, to be acknowledged; undefined when it comes from the waiting table. */
  readonly delivery: Delivery | undefined
  /** The form in which it goes to waiting or quarantine. */
  readonly stored: () => KeptDelivery
  /** An operator has allowed it to run although its mark has expired. */
  readonly override: boolean

  /** It can never be handled, but it stops its key, so it goes to quarantine in its turn. */
  readonly refusal?: Refusal | undefined
  /** It may share a transaction although it is claimed. */
  readonly joins?: boolean | undefined
  /** Until this monotonic time its claim vouches that it is new and first in its key, so its handler need not wait for the gate. */
  readonly checkedUntilMs?: number | undefined

  // Changed only by the local queue.
  /** Set while the message is a claimed row of the waiting table. */
  claim: WaitingClaim | undefined
  /** It may have crashed a process, so it is claimed first and runs alone. */
  suspect: boolean

  // Changed only while it is processed.
  /** Set if it arrived later than the retention, unless it is known to be new. */
  expired?: ExpiredMessage | undefined
  message: DeliveredMessage
  /** The handler waits for the store's verdict. */
  marksFirst: boolean
  /** How often another transaction was working on the same message. */
  busy: number
  /** How often the connection was lost while it ran. */
  losses: number
}

/** A delivery that can never be handled. */
export interface Refusal {
  readonly delivery: Delivery
  readonly reason: Extract<InboxQuarantineReason, 'no-identity' | 'undecodable'>
  readonly error: string
  /** The error itself, if reading the message has thrown. */
  readonly thrown?: unknown
  readonly mark: Omit<InboxMark, 'messageId'> & { readonly messageId: string | undefined }
  readonly stored: KeptDelivery
  /** Set if the refusal is not final: `identify` needs this message's body, and `decode` has returned a promise. */
  readonly decoding?: DeliveredMessage
  readonly stopsKey?: boolean
}

export interface EnvelopeSettings extends ContentSettings {
  /** Absent if the age of messages is ignored. */
  readonly expiry?: ExpirySettings | undefined
  readonly consumer: string
  /** How many messages may be held at once. */
  readonly prefetch?: number
  readonly constraints?: readonly string[] | undefined
  readonly handlers?: object | undefined
  readonly types?: readonly string[] | undefined
  readonly identify: Identify | undefined
  readonly typeOf: ((message: ReceivedMessage) => string) | undefined
  readonly partition?: ((message: ReceivedMessage) => string) | undefined
  readonly orderBy: true | ((message: ReceivedMessage) => string | null) | undefined
  readonly stopKeyOnQuarantine?: boolean | undefined
}

export const NAMELESS = 'nothing names the message'
/** Messages that are not heavy fit `weightMax` together, also if several consumers or calls hold this many. */
const HELD_MIN = 1_000
/** An envelope in the body can make them as long as the body. */
const TYPE_AND_KEY_CHARS_MAX = 65_536

/**
 * Returns an envelope to process, or a refusal to quarantine. Never throws.
 *
 * @param decoded - `decoding` of an earlier refusal, after its promise has ended.
 */
export function examine(
  delivery: Delivery,
  settings: EnvelopeSettings,
  decoded?: DeliveredMessage,
): Envelope | Refusal {
  let event: StructuredEvent | undefined
  let identity: MessageIdentity | undefined
  let identified = false
  try {
    const body = () => utf8Body(delivery, settings)
    event = structuredEvent(delivery.contentType, body)
    const headers = headersMatter(delivery.headers)
    const framed = framedOf(delivery, event, settings, headers)
    const found =
      settings.identify === undefined
        ? identityOf(delivery, event, undefined, undefined, headers, framed)
        : identityInBody({ delivery, event, headers, framed, decoded }, settings.identify, settings)
    if (found instanceof DeliveredMessage) {
      return { ...refusal(delivery, event, settings, undefined, 'no-identity', NAMELESS), decoding: found }
    }
    identity = found
    identified = true
    if (settings.constraints !== undefined) identity ??= standInFor(delivery, settings)
    if (identity === undefined) return refusal(delivery, event, settings, undefined, 'no-identity', NAMELESS)
    const message = new DeliveredMessage(delivery, event, identity, settings, headers, framed)
    if (settings.typeOf !== undefined) message.type = checkedText('typeOf', settings.typeOf(message))
    const content = messageContent(message, delivery, framed, settings)
    // After `contentOf`, whose stored results may contain the type that earlier releases gave it.
    message.type = handledType(message.type, framed, settings)
    if (message.type.length + (message.orderingKey?.length ?? 0) > TYPE_AND_KEY_CHARS_MAX) {
      throw new UndecodableBody(`type and ordering key have more than ${TYPE_AND_KEY_CHARS_MAX} characters`)
    }
    const { expiry } = settings
    const expired = expiry && expiredOnArrival(message, madeAtMs(delivery, framed, identity.id, headers), expiry)
    const envelope: Envelope = {
      mark: {
        id: markId(settings.consumer, identity.source, identity.id),
        consumer: settings.consumer,
        source: identity.source,
        messageId: identity.id,
        partition: settings.partition && checkedPartition(settings.partition(message)),
        fingerprint: content.fingerprint,
        memberDigests: content.memberDigests,
      },
      content,
      message,
      key: keyOf(message, settings.orderBy),
      delivery,
      stored: () =>
        toStored(delivery, {
          type: message.type,
          orderingKey: keyOf(message, settings.orderBy) ?? message.orderingKey,
          ids: idsOf(delivery, event),
          ageMs: expired?.ageMs,
        }),
      claim: undefined,
      override: false,
      expired,
      suspect: delivery.redelivered,
      marksFirst: delivery.redelivered,
      busy: 0,
      losses: 0,
    }
    return unlessHeavy(envelope, delivery, framed, settings)
  } catch (thrown) {
    const error = readable(thrown)
    // If `identify` throws, the message has no id. Every other error is about its content.
    const reason = identified || error instanceof UndecodableBody ? 'undecodable' : 'no-identity'
    const refused = { ...refusal(delivery, event, settings, identity, reason, describeError(error)), thrown: error }
    return (reason === 'undecodable' && stoppingItsKey(refused, event, settings)) || refused
  }
}

/** Undefined if the message stops no key. */
function stoppingItsKey(
  refused: Refusal,
  event: StructuredEvent | undefined,
  settings: EnvelopeSettings,
): Envelope | undefined {
  if (settings.stopKeyOnQuarantine !== true) return undefined
  const { delivery, mark } = refused
  const messageId = mark.messageId ?? ''
  const message = new DeliveredMessage(delivery, event, { id: messageId, source: mark.source }, settings)
  const key = keyOrSenders(message, settings.orderBy)
  if (key === undefined) return undefined
  const stored = { ...refused.stored, orderingKey: key }
  return {
    refusal: { ...refused, stored, stopsKey: true },
    mark: { ...mark, messageId },
    content: undefined,
    message,
    key,
    delivery,
    stored: () => stored,
    claim: undefined,
    override: false,
    suspect: delivery.redelivered,
    marksFirst: true,
    busy: 0,
    losses: 0,
  }
}

/** `orderBy` may need the body that cannot be read. */
function keyOrSenders(message: DeliveredMessage, orderBy: EnvelopeSettings['orderBy']): string | undefined {
  try {
    return keyOf(message, orderBy)
  } catch {
    return keyOf(message, true)
  }
}

/** Uses the stored identity, even if `identify` has changed since. `heldUntilMs`: no other process has the row before then. */
export function envelopeOfClaimed(claimed: ClaimedWaiting, settings: EnvelopeSettings, heldUntilMs?: number): Envelope {
  const delivery = retoStored(claimed.delivery)
  const { claim } = claimed
  const event = structuredOrNone(delivery, settings)
  const framed = framedOf(delivery, event, settings, true)
  const identity = { id: claimed.mark.messageId, source: claimed.mark.source }
  const message = new DeliveredMessage(delivery, event, identity, settings, true, framed)
  message.type = handledType(claimed.delivery.type ?? typeOrNone(message, settings) ?? message.type, framed, settings)
  message.attempt = claim.attempts
  message.redelivered = true
  const mark = withPartition(claimed.mark, message, settings)
  const content = contentOrNone(message, delivery, framed, settings, mark)
  const isPlain = claim.attempts === 1 && !claimed.override && settings.types?.includes(message.type) !== false
  const checkedUntilMs = isPlain && claimed.checked === true ? heldUntilMs : undefined
  const envelope: Envelope = {
    mark: content?.memberDigests === undefined ? mark : { ...mark, memberDigests: content.memberDigests },
    content,
    message,
    key: settings.orderBy === undefined ? undefined : claimed.delivery.orderingKey,
    delivery: undefined,
    stored: () => claimed.delivery,
    claim,
    override: claimed.override,
    expired: settings.expiry && expiredInStore(claimed, storedAgeMs(claimed.delivery), settings.expiry),
    joins: isPlain && claim.uncounted === true,
    checkedUntilMs,
    suspect: claimed.suspect,
    marksFirst: checkedUntilMs === undefined,
    busy: 0,
    losses: 0,
  }
  return unlessHeavy(envelope, delivery, framed, settings)
}

/** Returns the envelope, or for a heavy body one that holds only the bytes as they came. No closure here may use the given one. */
function unlessHeavy(
  envelope: Envelope,
  delivery: Delivery,
  framed: Framed | undefined,
  settings: EnvelopeSettings,
): Envelope {
  if (settings.decode === 'bytes' && framed === undefined) return envelope
  const inner = framed?.content?.data && innerOf(delivery, framed)
  const weight = Math.max(weightOfBody(delivery, settings), inner ? weightOfBody(inner, settings) : 0)
  if (weight === 0) return envelope
  const frame = () => {
    const event = structuredOrNone(delivery, settings)
    return { event, framed: framedOf(delivery, event, settings, true) }
  }
  const copy = (message: DeliveredMessage, isLoaded: boolean) => {
    const loaded = isLoaded ? frame() : undefined
    return Object.assign(
      new DeliveredMessage(delivery, loaded?.event, message, settings, true, loaded?.framed),
      message,
    )
  }
  const { mark, message: given } = envelope
  const [message, stored] = [copy(given, false), envelope.stored()]
  const content = envelope.content && {
    fingerprint: envelope.content.fingerprint,
    formers: envelope.content.formers,
    get members() {
      return contentOrNone(copy(message, true), delivery, frame().framed, settings, mark)?.members
    },
  }
  return { ...envelope, message, content, stored: () => stored, heavy: { weight, copy } }
}

function weightOfBody(delivery: Delivery, settings: EnvelopeSettings): number {
  const free = weightMax() / Math.max(HELD_MIN, settings.prefetch ?? 0)
  try {
    return weightOf(inflatedBody(delivery, settings), free)
  } catch {
    return 0
  }
}

/** A message that was quarantined as undecodable has no partition yet. Without one, its attempt fails before the handler. */
function withPartition(mark: InboxMark, message: DeliveredMessage, { partition }: EnvelopeSettings): InboxMark {
  if (partition === undefined || mark.partition !== undefined) return mark
  try {
    return { ...mark, partition: checkedPartition(partition(message)) }
  } catch {
    return mark
  }
}

/** A handler for the type of the delivery goes first, because earlier releases knew only that one. */
function handledType(type: string, framed: Framed | undefined, settings: EnvelopeSettings): string {
  const { handlers, typeOf, unwrap } = settings
  const first = framed?.types[0]
  if (framed === undefined || first === undefined || typeOf !== undefined) return type
  if (handlers === undefined) return type === '' || unwrap === true ? first : type
  return [type, ...framed.types].find((one) => Object.hasOwn(handlers, one)) ?? first
}

/** A damaged row must not throw here. Its handler finds the body undecodable. */
function structuredOrNone(delivery: Delivery, settings: BodySettings): StructuredEvent | undefined {
  try {
    return structuredEvent(delivery.contentType, () => utf8Body(delivery, settings))
  } catch {
    return undefined
  }
}

function contentOrNone(
  message: DeliveredMessage,
  delivery: Delivery,
  framed: Framed | undefined,
  settings: EnvelopeSettings,
  mark: InboxMark,
): MessageContent | undefined {
  if ((settings.secrets ?? settings.ignoreMembers ?? framed?.content) === undefined) return undefined
  try {
    return messageContent(message, delivery, framed, settings, mark.fingerprint)
  } catch {
    return undefined
  }
}

/** A message that was quarantined without a type gets one now, because `typeOf` may have been fixed since. */
function typeOrNone(message: DeliveredMessage, { typeOf }: EnvelopeSettings): string | undefined {
  try {
    return typeOf === undefined ? undefined : checkedText('typeOf', typeOf(message))
  } catch {
    return undefined
  }
}

function refusal(
  delivery: Delivery,
  event: StructuredEvent | undefined,
  settings: EnvelopeSettings,
  identity: MessageIdentity | undefined,
  reason: Refusal['reason'],
  error: string,
): Refusal {
  const digest = hexOf(delivery.body, settings)
  return {
    delivery,
    reason,
    error,
    mark: {
      id:
        identity === undefined
          ? markId(settings.consumer, digest, undefined)
          : markId(settings.consumer, identity.source, identity.id),
      consumer: settings.consumer,
      source: identity?.source ?? '',
      messageId: identity?.id,
      fingerprint: Buffer.from(digest, 'hex'),
    },
    stored: toStored(delivery, { type: undefined, orderingKey: delivery.orderingKey, ids: idsOf(delivery, event) }),
  }
}

function keyOf(message: DeliveredMessage, orderBy: EnvelopeSettings['orderBy']): string | undefined {
  if (orderBy === undefined) return undefined
  const key = orderBy === true ? message.orderingKey : orderBy(message)
  return key === undefined || key === null ? undefined : shortened(storable(checkedText('orderBy', key)))
}

/** The user's function reads untrusted bodies, so it may return any value in spite of its type. */
function checkedText(option: string, given: unknown): string {
  if (typeof given !== 'string')
    throw inOwnWords(new TypeError(`${option} must return text, but returned ${typeof given}`))
  return given
}

/** Replaces a thrown value that throws when it is read (a getter, a proxy). */
function readable(thrown: unknown): unknown {
  try {
    describeError(thrown)
    return thrown
  } catch {
    return inOwnWords(new Error('an object was thrown that cannot be read'))
  }
}

/** The broker changes these with each delivery. Attempts that crash the process must count for one message. */
const COUNTERS: ReadonlySet<string> = new Set(['x-delivery-count', 'x-acquired-count'])

/**
 * The identity of a message without an id, for a consumer whose constraint recognises repeats.
 *
 * It only names the message while it waits, and in events. Two messages with one stand-in share one waiting row, so it covers
 * all that a handler can read. A sender's repeat may then get another one, so no key or id may be derived from it.
 */
function standInFor(delivery: Delivery, settings: ContentSettings): MessageIdentity {
  const entries = Object.entries(delivery.headers).filter(([name]) => !COUNTERS.has(name))
  const headers = Object.fromEntries(entries.sort(([a], [b]) => (a < b ? -1 : 1)))
  const about = { type: undefined, orderingKey: undefined, ids: {} }
  const { body, ...rest } = toStored({ ...delivery, headers, deliveryCount: undefined }, about)
  return { id: hash('sha256', JSON.stringify([hexOf(body, settings), rest]), 'hex'), source: STAND_IN_SOURCE }
}

function hexOf(body: Uint8Array, { ring }: ContentSettings): string {
  return Buffer.from(keyedContent(hash('sha256', body, 'buffer'), ring)).toString('hex')
}
