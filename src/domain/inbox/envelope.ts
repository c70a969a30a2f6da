/**
 * Envelope: one message in a consumer's hands, from the broker or from the waiting table.
 *
 * @module
 */

import type { Delivery } from '../../contracts/broker/contract.ts'
import type {
  ClaimedWaiting,
  InboxMark,
  InboxQuarantineReason,
  KeptDelivery,
  WaitingClaim,
} from '../../contracts/store/inbox.ts'
import { hash } from '../../shared/crypto.ts'
import { describeError, inOwnWords } from '../../shared/error-name.ts'
import { readJson, UndecodableBody } from './body.ts'
import { type StructuredEvent, structuredEvent } from './cloud-event.ts'
import { headersMatter, type Identify, identityOf, idsOf, type MessageIdentity, markId, shortened } from './identity.ts'
import { type Decode, DeliveredMessage, type ReceivedMessage } from './message.ts'
import { retoStored, storable, toStored } from './stored-delivery.ts'

/** A message that can be handled. */
export interface Envelope {
  readonly mark: InboxMark
  readonly message: DeliveredMessage
  /** Orders messages within this process; undefined = no order. */
  readonly key: string | undefined
  /** The broker's delivery, to be acknowledged; undefined when it comes from the waiting table. */
  readonly delivery: Delivery | undefined
  /** As it is stored when it cannot be applied now. */
  readonly kept: () => KeptDelivery
  /** An operator has allowed it to run although its mark has expired. */
  readonly override: boolean

  // Changed only by the local queue.
  /** Set while the message is a claimed row of the waiting table. */
  claim: WaitingClaim | undefined
  /** It may have crashed a process, so it is claimed first and runs alone. */
  suspect: boolean

  // Changed only while it is processed.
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
  readonly mark: Omit<InboxMark, 'messageId'> & { readonly messageId: string | undefined }
  readonly kept: KeptDelivery
}

export interface EnvelopeSettings {
  readonly consumer: string
  readonly decode: Decode
  readonly identify: Identify | undefined
  readonly typeOf: ((message: ReceivedMessage) => string) | undefined
  readonly contentOf: ((message: ReceivedMessage) => string | Uint8Array) | undefined
  readonly orderBy: true | ((message: ReceivedMessage) => string | null) | undefined
}

const NAMELESS = 'nothing names the message'

/** What a delivery is: an item to handle, or a refusal to quarantine. Never throws. */
export function examine(delivery: Delivery, settings: EnvelopeSettings): Envelope | Refusal {
  let event: StructuredEvent | undefined
  let identity: MessageIdentity | undefined
  let identified = false
  try {
    event = structuredEvent(delivery.contentType, delivery.body)
    const headers = headersMatter(delivery.headers)
    identity = identityOf(delivery, event, settings.identify, () => readJson(delivery.body), headers)
    identified = true
    if (identity === undefined) return refusal(delivery, event, settings, undefined, 'no-identity', NAMELESS)
    const message = new DeliveredMessage(delivery, event, identity, settings.decode, headers)
    if (settings.typeOf !== undefined) message.type = textOf('typeOf', settings.typeOf(message))
    return {
      mark: {
        id: markId(settings.consumer, identity.source, identity.id),
        consumer: settings.consumer,
        source: identity.source,
        messageId: identity.id,
        fingerprint: fingerprintOf(message, delivery, settings.contentOf),
      },
      message,
      key: keyOf(message, settings.orderBy),
      delivery,
      kept: () =>
        toStored(delivery, {
          type: message.type,
          orderingKey: keyOf(message, settings.orderBy) ?? message.orderingKey,
          ids: idsOf(delivery, event),
        }),
      claim: undefined,
      override: false,
      suspect: delivery.redelivered,
      marksFirst: delivery.redelivered,
      busy: 0,
      losses: 0,
    }
  } catch (thrown) {
    const error = readable(thrown)
    // An `identify` that throws leaves the message without a name; every other trouble is with its content.
    const reason = identified || error instanceof UndecodableBody ? 'undecodable' : 'no-identity'
    return refusal(delivery, event, settings, identity, reason, describeError(error))
  }
}

/** A claimed row of the waiting table as an item; its identity is the stored one, whatever the settings say now. */
export function envelopeOfClaimed(claimed: ClaimedWaiting, settings: EnvelopeSettings): Envelope {
  const delivery = retoStored(claimed.delivery)
  const { mark, claim } = claimed
  const event = structuredOrNone(delivery)
  const message = new DeliveredMessage(delivery, event, { id: mark.messageId, source: mark.source }, settings.decode)
  message.type = claimed.delivery.type ?? typeOrNone(message, settings) ?? message.type
  message.attempt = claim.attempts
  message.redelivered = true
  return {
    mark,
    message,
    key: settings.orderBy === undefined ? undefined : claimed.delivery.orderingKey,
    delivery: undefined,
    kept: () => claimed.delivery,
    claim,
    override: claimed.override,
    suspect: claimed.suspect,
    marksFirst: true,
    busy: 0,
    losses: 0,
  }
}

/** Bytes of a row that a release or a person has damaged are the handler's to find undecodable. */
function structuredOrNone(delivery: Delivery): StructuredEvent | undefined {
  try {
    return structuredEvent(delivery.contentType, delivery.body)
  } catch {
    return undefined
  }
}

/** A message that was refused before it had a type gets the one of today: what refused it may have been mended. */
function typeOrNone(message: DeliveredMessage, { typeOf }: EnvelopeSettings): string | undefined {
  try {
    return typeOf === undefined ? undefined : textOf('typeOf', typeOf(message))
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
  const digest = hash('sha256', delivery.body, 'hex')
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
    kept: toStored(delivery, { type: undefined, orderingKey: delivery.orderingKey, ids: idsOf(delivery, event) }),
  }
}

/** SHA-256 of what must be equal when the id comes again: the type (not the route, which dead-lettering changes) and the body. */
function fingerprintOf(
  message: DeliveredMessage,
  delivery: Delivery,
  contentOf: EnvelopeSettings['contentOf'],
): Uint8Array {
  if (contentOf !== undefined) return hash('sha256', contentOf(message), 'buffer')
  return contentFingerprint(delivery)
}

export function contentFingerprint(delivery: Delivery): Uint8Array {
  const type = delivery.type ?? ''
  const head = `${Buffer.byteLength(type)}:${type}:`
  const bytes = Buffer.allocUnsafe(Buffer.byteLength(head) + delivery.body.byteLength)
  bytes.set(delivery.body, bytes.write(head))
  return hash('sha256', bytes, 'buffer')
}

function keyOf(message: DeliveredMessage, orderBy: EnvelopeSettings['orderBy']): string | undefined {
  if (orderBy === undefined) return undefined
  const key = orderBy === true ? message.orderingKey : orderBy(message)
  return key === undefined || key === null ? undefined : shortened(storable(textOf('orderBy', key)))
}

/** What the user's function says: it reads bodies of any kind, so that its type promises nothing. */
function textOf(option: string, given: unknown): string {
  if (typeof given !== 'string')
    throw inOwnWords(new TypeError(`${option} must return text, but returned ${typeof given}`))
  return given
}

/** What was thrown, or an error in its place when it cannot be looked at (an accessor, a proxy). */
function readable(thrown: unknown): unknown {
  try {
    describeError(thrown)
    return thrown
  } catch {
    return inOwnWords(new Error('an object was thrown that cannot be read'))
  }
}

/** Code or name of an error: for events, which must not carry content. */
export function kindOfError(error: unknown): string {
  if (typeof error !== 'object' || error === null) return typeof error
  if ('code' in error && typeof error.code === 'string') return error.code
  return error instanceof Error ? error.name : 'object'
}
