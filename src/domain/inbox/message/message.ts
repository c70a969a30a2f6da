/**
 * Message: one delivery as a handler sees it.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import { readJson, readText, UndecodableBody } from './body.ts'
import { cloudEventAttribute, type StructuredEvent } from './cloud-event.ts'
import { type BodySettings, inflatedBody } from './compression.ts'
import type { MessageIdentity } from './identity.ts'

/** A received message. */
export interface ReceivedMessage {
  /** The message id, the same on every delivery. */
  readonly id: string
  /** Namespace of the id; empty if it needs none. */
  readonly source: string
  /** The type of the message: its CloudEvents type, the sender's type, or the topic. */
  readonly type: string
  /** Routing key, topic or subject. */
  readonly topic: string
  /**
   * The body in the form that `decode` selects. With `json` and `text`, a compressed body is inflated. An invalid body
   * throws, and the message goes to quarantine even if the handler catches the error.
   */
  readonly body: unknown
  /** The body as received, never inflated. */
  readonly bytes: Uint8Array
  readonly contentType: string | undefined
  /** The sender's name for the encoding of `bytes`, for example `gzip`. */
  readonly contentEncoding?: string | undefined
  /** Headers of the broker, unchanged. */
  readonly headers: Readonly<Record<string, unknown>>
  readonly orderingKey: string | undefined
  /** 1 for the first known attempt. */
  readonly attempt: number
  /** True if the message was delivered before. */
  readonly redelivered: boolean
  /** The sender's time, if the message has one. Use it for display only, because clocks differ. */
  readonly sentAt: Date | undefined
  /** The queue for a reply, if the message is a request. */
  readonly replyTo?: string | undefined
  /** The text by which a requester matches a reply to its request. */
  readonly correlationId?: string | undefined
}

export class DeliveredMessage implements ReceivedMessage {
  readonly id: string
  readonly source: string
  readonly contentType: string | undefined
  readonly contentEncoding: string | undefined
  readonly topic: string
  readonly headers: Readonly<Record<string, unknown>>
  readonly bytes: Uint8Array
  readonly orderingKey: string | undefined
  type: string
  attempt = 1
  redelivered: boolean
  /** Set when the body was asked for and could not be read. */
  undecodable: UndecodableBody | undefined
  readonly #delivery: Delivery
  readonly #settings: BodySettings
  readonly #event: StructuredEvent | undefined
  #body: unknown
  #read = false

  /** @param headers - False if no header is a CloudEvents attribute. */
  constructor(
    delivery: Delivery,
    event: StructuredEvent | undefined,
    identity: MessageIdentity,
    settings: BodySettings,
    headers: boolean = true,
  ) {
    this.id = identity.id
    this.source = identity.source
    this.contentType = delivery.contentType
    this.contentEncoding = delivery.contentEncoding
    this.topic = delivery.topic
    this.headers = delivery.headers
    this.bytes = delivery.body
    this.redelivered = delivery.redelivered
    this.orderingKey = orderingKeyOf(delivery, event, headers)
    this.type = typeOf(delivery, event, headers)
    this.#delivery = delivery
    this.#settings = settings
    this.#event = event
  }

  get body(): unknown {
    if (this.#read) return this.#body
    if (this.undecodable !== undefined) throw this.undecodable
    try {
      this.#body = this.#decoded()
    } catch (error) {
      if (error instanceof UndecodableBody) this.undecodable = error
      throw error
    }
    this.#read = true
    return this.#body
  }

  get sentAt(): Date | undefined {
    const { sentAtMs } = this.#delivery
    return sentAtMs === undefined ? undefined : new Date(sentAtMs)
  }

  get replyTo(): string | undefined {
    return this.#delivery.replyTo === '' ? undefined : this.#delivery.replyTo
  }

  get correlationId(): string | undefined {
    return this.#delivery.correlationId
  }

  #decoded(): unknown {
    const { decode } = this.#settings
    if (decode === 'bytes') return this.bytes
    if (decode === 'text') return readText(inflatedBody(this.#delivery, this.#settings))
    return this.#event === undefined ? readJson(inflatedBody(this.#delivery, this.#settings)) : this.#event.data
  }
}

function typeOf(delivery: Delivery, event: StructuredEvent | undefined, headers: boolean): string {
  if (event === undefined && !headers) return delivery.type ?? delivery.topic
  const named = event === undefined ? cloudEventAttribute(delivery.headers, 'type') : event.type
  if (typeof named === 'string' && named !== '') return named
  return delivery.type ?? delivery.topic
}

function orderingKeyOf(delivery: Delivery, event: StructuredEvent | undefined, headers: boolean): string | undefined {
  if (delivery.orderingKey !== undefined || (event === undefined && !headers)) return delivery.orderingKey
  const key = event === undefined ? cloudEventAttribute(delivery.headers, 'partitionkey') : event.partitionKey
  return typeof key === 'string' && key !== '' ? key : undefined
}
