/**
 * What the intakes of messages and of sessions share.
 *
 * They use the client's `subscribe`. Its `receiveMessages` waits up to a second for a full list, and closes the link, with its
 * session, if the service takes more than 200 ms to end the call.
 *
 * @module
 */

import type { Delivery } from '../../../contracts/broker/contract.ts'
import { nextTurn } from '../../../shared/fake-timer-safe-waits.ts'
import { beginCall, called } from './call-abort-timing.ts'
import { isSettled } from './classify-error.ts'
import type { BusClient, BusReceived, BusReceiver, BusReceiverOptions, BusSessionReceiver } from './client.ts'
import { toDelivery } from './message.ts'

/** With a reason: to the dead letters. */
export type Outcome = 'ack' | 'release' | { readonly reason: string }

/** The service locks for 5 seconds to 5 minutes. The lower maximum keeps a lock alive if this machine's clock is behind. */
const LOCK_MS = { min: 5_000, max: 30_000 }

const OPTIONS: BusReceiverOptions = {
  // The client's own renewal ends after 5 minutes, and after its first failure.
  maxAutoLockRenewalDurationInMs: 0,
  skipParsingBodyAsJson: true,
  // The conversion of dates also turns a header of bytes into an object.
  skipConvertingDate: true,
}

/** A queue, or a subscription of a topic. */
export class Entity {
  readonly name: string
  readonly #client: BusClient
  readonly #parent: string
  readonly #subscription: string | undefined

  constructor(client: BusClient, parent: string, subscription: string | undefined) {
    this.name = subscription === undefined ? parent : `${parent}/subscriptions/${subscription}`
    this.#client = client
    this.#parent = parent
    this.#subscription = subscription
  }

  /** Rejects unless the entity exists and the client may listen. */
  async check(signal: AbortSignal): Promise<void> {
    // A receiver that only peeks has no link to close.
    await called(this.#client, signal, (abortSignal) => this.receiver().peekMessages(1, { abortSignal }))
  }

  /** For a call that lasts until `signal` aborts. */
  abortSignalOf(signal: AbortSignal): AbortSignal {
    return beginCall(this.#client, signal).abortSignal
  }

  receiver(): BusReceiver {
    return this.#subscription === undefined
      ? this.#client.createReceiver(this.#parent, { ...OPTIONS })
      : this.#client.createReceiver(this.#parent, this.#subscription, { ...OPTIONS })
  }

  /** The call may still resolve after `signal` has aborted. */
  nextSession(signal: AbortSignal): Promise<BusSessionReceiver> {
    return called(this.#client, signal, (abortSignal) => this.#accept(abortSignal))
  }

  #accept(signal: AbortSignal): Promise<BusSessionReceiver> {
    // If the client sees `aborted` when the session arrives, it closes the link and leaves a failure of that unhandled.
    const abortSignal = {
      aborted: false,
      addEventListener: signal.addEventListener.bind(signal),
      removeEventListener: signal.removeEventListener.bind(signal),
    }
    return this.#subscription === undefined
      ? this.#client.acceptNextSession(this.#parent, { ...OPTIONS, abortSignal })
      : this.#client.acceptNextSession(this.#parent, this.#subscription, { ...OPTIONS, abortSignal })
  }

  renewSession(receiver: BusSessionReceiver, signal: AbortSignal): Promise<unknown> {
    return called(this.#client, signal, (abortSignal) => receiver.renewSessionLock({ abortSignal }))
  }

  deliveryOf(message: BusReceived, isSuspect = false): Delivery {
    return toDelivery(message, this.name, this.#parent, isSuspect)
  }
}

export function lockMsUntil(end: Date | undefined): number {
  const leftMs = end === undefined ? 0 : end.getTime() - Date.now()
  return Math.min(Math.max(leftMs, LOCK_MS.min), LOCK_MS.max)
}

/**
 * Different outcomes go out in different turns of the event loop. The client's AMQP library (rhea 3.0, `write_dispositions`) joins
 * two neighbours of one turn under the outcome of the first, so it would complete a message that was to be abandoned.
 */
export function settlerOf(
  receiver: BusReceiver,
  onThrottled?: () => void,
): (message: BusReceived, outcome: Outcome) => Promise<boolean> {
  let last: Outcome | undefined
  let turn: Promise<unknown> = Promise.resolve()
  return async (message, outcome) => {
    if (outcome !== last) turn = turn.then(() => nextTurn())
    last = outcome
    await turn
    if (outcome === 'ack') return await isSettled(receiver.completeMessage(message), onThrottled)
    if (outcome === 'release') return await isSettled(receiver.abandonMessage(message), onThrottled)
    const deadLetterErrorDescription = 'rejected by a consumer of effectively-once'
    const why = { deadLetterReason: outcome.reason, deadLetterErrorDescription }
    return await isSettled(receiver.deadLetterMessage(message, why), onThrottled)
  }
}
