/**
 * Pending decodes: deliveries whose id is in a body that `decode` is still working on. Without an id they cannot wait in the store,
 * so they stay unacknowledged, and later deliveries wait after them to keep the order. (I8)
 *
 * @module
 */

import { setMaxListeners } from 'node:events'
import type { Delivery } from '../../../contracts/broker/contract.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { backoffMs, pause } from '../../../shared/waiting.ts'
import { isOutage } from '../fallback/schema-registry-outage.ts'
import { type Envelope, type EnvelopeSettings, examine, type Refusal } from '../message/envelope.ts'
import type { DeliveredMessage } from '../message/message.ts'

type Examined = Envelope | Refusal

export interface DecodeSettings extends EnvelopeSettings {
  readonly handlerTimeoutMs: number
}

export interface DecodeHost {
  readonly signal: AbortSignal
  readonly add: (examined: Examined) => void
  readonly notDecoded: (delivery: Delivery, error: unknown) => void
}

interface PendingDecode {
  examined: Examined | undefined
}

const RETRY = { minMs: 100, maxMs: 5_000 }
/** A message without an id cannot be redriven, so an error that looks final gets a few tries. */
const TRIES_MAX = 5

export class PendingDecodes {
  readonly #settings: DecodeSettings
  readonly #host: DecodeHost
  /** In the order of delivery. */
  readonly #line: Map<Delivery, PendingDecode> = new Map()

  constructor(settings: DecodeSettings, host: DecodeHost) {
    this.#settings = settings
    this.#host = host
  }

  get size(): number {
    return this.#host.signal.aborted ? 0 : this.#line.size
  }

  add(delivery: Delivery): void {
    const examined = examine(delivery, this.#settings)
    const isKnown = !isDecoding(examined)
    if (isKnown && this.#line.size === 0) return this.#host.add(examined)
    const pending = { examined: isKnown ? examined : undefined }
    this.#line.set(delivery, pending)
    if (!isKnown) void this.#decode(delivery, examined, pending)
  }

  /** Returns the deliveries that it did not hold. */
  lose(deliveries: readonly Delivery[]): readonly Delivery[] {
    const others = deliveries.filter((delivery) => !this.#line.delete(delivery))
    this.#handOn()
    return others
  }

  async #decode(delivery: Delivery, first: Examined, pending: PendingDecode): Promise<void> {
    const { signal } = this.#host
    const isWanted = () => !signal.aborted && this.#line.get(delivery) === pending
    for (let examined = first, round = 1; ; round += 1) {
      try {
        pending.examined = await decoded(examined, this.#settings, signal)
        return this.#handOn()
      } catch (error) {
        if (isWanted()) this.#host.notDecoded(delivery, error)
      }
      await pause(backoffMs(round, RETRY), signal)
      if (!isWanted()) return
      examined = examine(delivery, this.#settings)
    }
  }

  #handOn(): void {
    for (const [delivery, { examined }] of this.#line) {
      if (examined === undefined || this.#host.signal.aborted) return
      this.#line.delete(delivery)
      this.#host.add(examined)
    }
  }
}

export function isDecoding(examined: Examined): examined is Refusal & Required<Pick<Refusal, 'decoding'>> {
  return 'reason' in examined && examined.decoding !== undefined
}

/** For an inbox, whose host brings the messages again. @throws The error of an outage, or the reason of the signal. */
export function allDecoded(
  all: readonly Examined[],
  settings: DecodeSettings,
  signal: AbortSignal | undefined,
): Promise<Examined[]> {
  const own = AbortSignal.any(signal === undefined ? [] : [signal])
  setMaxListeners(0, own)
  return Promise.all(all.map((examined) => decoded(examined, settings, own)))
}

/** Examines a delivery again when its body is there. @throws The error of an outage, or the reason of the signal. */
async function decoded(first: Examined, settings: DecodeSettings, signal: AbortSignal): Promise<Examined> {
  let examined = first
  for (let tries = 1; isDecoding(examined); tries += 1) {
    const { decoding: message, delivery } = examined
    await endOfDecoding(message, settings.handlerTimeoutMs, signal)
    const { notDecoded } = message
    if (notDecoded !== undefined && isOutage(notDecoded.error)) throw notDecoded.error
    if (notDecoded === undefined || tries >= TRIES_MAX) return examine(delivery, settings, message)
    await pause(backoffMs(tries, RETRY), signal)
    examined = examine(delivery, settings)
  }
  return examined
}

async function endOfDecoding(message: DeliveredMessage, timeoutMs: number, signal: AbortSignal): Promise<void> {
  signal.throwIfAborted()
  const waiting = new AbortController()
  const end = () => waiting.abort()
  signal.addEventListener('abort', end)
  void Promise.resolve(message.startDecoding()).then(end)
  await pause(timeoutMs, waiting.signal)
  signal.removeEventListener('abort', end)
  signal.throwIfAborted()
  if (message.isDecoding) throw inOwnWords(new Error(`decode has not ended after ${timeoutMs} ms (handlerTimeoutMs)`))
}
