/**
 * Sender: turns rows into messages, publishes them, and records each answer of the broker in the window.
 *
 * @module
 */

import type { OutgoingMessage, Publisher, PublishResult } from '../../contracts/broker/contract.ts'
import type { PendingRow } from '../../contracts/store/outbox/outbox-store.ts'
import type { Wake } from '../../shared/wakeable-sleep.ts'
import type { InFlightMessage, Landing } from './in-flight-message.ts'
import type { LeaseTracker } from './lease-tracker.ts'
import type { RelaySettings } from './options.ts'
import type { Outage } from './outage.ts'
import type { Follow } from './stopped-keys.ts'
import { LANE_LOST } from './warnings.ts'
import type { Window } from './window.ts'

/** A row is quarantined after this many owners crashed while they sent it alone. */
const CLAIMS_MAX = 10
export const NOT_AT_MOST_ONCE =
  "it has the delivery 'at-most-once', and the client of this broker repeats requests by itself"
const NO_HEADERS: Readonly<Record<string, string>> = Object.freeze({})

/** Beside listeners: only the broker has returned the message, so they may get the later ones of its key now. */
export type ReturnedByBroker = PublishResult & { readonly toListeners: (later: OutgoingMessage) => boolean }

interface SenderParts {
  readonly publisher: Publisher
  readonly own: LeaseTracker
  readonly window: Window
  readonly outage: Outage
  /** Notified if an answer may have made a step of the lane due. */
  readonly wake: Wake
}

export class Sender {
  readonly #settings: RelaySettings
  readonly #parts: SenderParts

  constructor(settings: RelaySettings, parts: SenderParts) {
    this.#settings = settings
    this.#parts = parts
  }

  /** One message at a time, to find the one that crashes relays or ends connections. */
  get sendsSingly(): boolean {
    return this.#parts.own.aloneLeft > 0 || this.#parts.outage.isFlapping
  }

  get awaitsSingle(): boolean {
    return this.sendsSingly && this.#parts.window.flights > 0
  }

  /** How many new rows may be sent now. */
  get room(): number {
    const { windowMax, batchMax } = this.#settings
    return Math.min(batchMax, (this.sendsSingly ? 1 : windowMax) - this.#parts.window.flights)
  }

  /** Does not wait for the broker's answers. */
  async send(rows: readonly PendingRow[], now: number): Promise<void> {
    const { own, window, outage } = this.#parts
    const { stops } = window.stopped
    for (const row of rows) {
      // An earlier row of this batch may have stopped the key.
      if (window.stopped.stops !== stops && window.divert(row)) continue
      if (own.aloneLeft > 0) await this.#sendAlone(row)
      else if (!window.postponeIfSilent(row, now)) this.#publish(row, window.fly(row, now, outage.isFlapping))
    }
  }

  #publish(row: PendingRow, flight: InFlightMessage): void {
    const { publisher, own, window } = this.#parts
    const message = toOutgoing(row)
    if (typeof message === 'string') {
      const reason = message === NOT_AT_MOST_ONCE ? 'invalid' : 'undecodable'
      return this.#report(flight, window.quarantine(flight, reason, message))
    }
    publisher.publish(message, (result) => {
      if (result.kind === 'disconnected') this.#settings.warnings?.unsent(result)
      if (!own.isLost) this.#report(flight, window.answer(flight, result, followOf(result)))
      if (result === LANE_LOST) own.answered('lost', performance.now())
    })
  }

  #report({ id: messageId, topic, orderingKey }: InFlightMessage, landing: Landing): void {
    if (landing === 'confirmed') return this.#confirmed()
    if (landing === 'repeated') return
    if (landing !== 'unsent') {
      const report = { ...landing, lane: this.#parts.own.lease.lane, messageId, topic }
      this.#settings.stream?.unpublished(report, orderingKey)
      this.#settings.emit(report)
    }
    this.#parts.wake.notify()
  }

  /** Runs for every message, so it wakes the lane only if there is a batch to settle or room for one to send. */
  #confirmed(): void {
    const { window, outage, wake } = this.#parts
    const { confirmed, flights, verdicts, awaitsAnswer } = window
    const { batchMax, windowMax, strictOrder } = this.#settings
    outage.confirmed()
    const hasRoom = flights === windowMax - batchMax || awaitsAnswer || strictOrder
    if (flights === 0 || confirmed === batchMax || verdicts.hasMoves || hasRoom) wake.notify()
  }

  /** The store counts the row before it is sent, so a row that crashes its relay is found and no other is blamed (I15, SC38). */
  async #sendAlone(row: PendingRow): Promise<void> {
    const { store, leaseMs } = this.#settings
    const { own, window, outage } = this.#parts
    const at = performance.now()
    // In flight before the claim: if its answer is lost, the row is neither read twice nor forgotten.
    const flight = window.fly(row, at, outage.isFlapping)
    let claims: number
    try {
      claims = await store.claimAlone(own.lease, leaseMs, row.seq)
    } catch (error) {
      this.#report(flight, window.answer(flight, { kind: 'disconnected', reason: 'not sent' }))
      throw error
    }
    if (!own.answered(claims > 0 ? 'done' : 'lost', at)) return
    if (claims <= CLAIMS_MAX) return this.#publish(row, flight)
    const error = `a relay crashed ${CLAIMS_MAX} times while it sent only this message`
    this.#report(flight, window.quarantine(flight, 'poison', error))
  }
}

function followOf(result: PublishResult | ReturnedByBroker): Follow | undefined {
  if (!('toListeners' in result)) return undefined
  return (row) => {
    const message = toOutgoing(row)
    return typeof message !== 'string' && result.toListeners(message)
  }
}

/**
 * Bytes, id and headers are the same on every send (B66).
 *
 * @returns The reason as text if the row is damaged or was written by a newer release (B45).
 */
export function toOutgoing(row: PendingRow): OutgoingMessage | string {
  if (row.unreadable !== undefined) return row.unreadable
  const payload = decodePayload(row)
  if (payload === undefined) return `payload encoding "${row.encoding.slice(0, 32)}" is not known to this release`
  const headers = row.headers === '{}' ? NO_HEADERS : parseHeaders(row.headers)
  if (headers === undefined) return 'headers are not a JSON object of strings'
  const plain = {
    id: row.id,
    topic: row.topic,
    orderingKey: row.orderingKey,
    payload,
    contentType: row.contentType,
    headers,
    createdAtMs: row.createdAtMs,
  }
  const message = row.encoding === 'tombstone' ? { ...plain, tombstone: true } : plain
  const { 'eo-reply-to': replyTo, 'eo-correlation-id': correlationId } = headers
  return replyTo === undefined && correlationId === undefined ? message : { ...message, replyTo, correlationId }
}

function decodePayload(row: PendingRow): string | Uint8Array | undefined {
  if (row.encoding === 'text' || row.encoding === 'tombstone') return row.payload
  return row.encoding === 'base64' ? Buffer.from(row.payload, 'base64') : undefined
}

function parseHeaders(text: string): Readonly<Record<string, string>> | undefined {
  try {
    const parsed: unknown = JSON.parse(text)
    if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) return undefined
    const entries = Object.entries(parsed)
    return entries.every(([, value]) => typeof value === 'string')
      ? (Object.fromEntries(entries) as Record<string, string>)
      : undefined
  } catch {
    return undefined
  }
}
