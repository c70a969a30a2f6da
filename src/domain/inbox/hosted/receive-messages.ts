/**
 * Receive messages: a consumer for a loop or a function that another program runs. Each call is a short consumer (./one-call-consumer.ts).
 *
 * @module
 */

import { waitOptions } from '../../../shared/drain-and-stop-options.ts'
import { checkAtStart } from '../../../shared/loop-lifecycle.ts'
import { describe } from '../../../shared/options.ts'
import { Reporter } from '../../../shared/reporter.ts'
import { callSafely, failureOf } from '../../../shared/safe-callback.ts'
import { reportersOf } from '../../outage/connection-warnings.ts'
import { refuseNesting } from '../../transaction/current-work.ts'
import { allDecoded, isDecoding } from '../dispatch/pending-decodes.ts'
import { isRetriedByHost } from '../fallback/retry-by-host.ts'
import { type Envelope, examine, type Refusal } from '../message/envelope.ts'
import type { ConsumerHost } from '../options.ts'
import type { ConsumerSettings } from '../settings.ts'
import { probeStore, sortByHandlers } from '../store-checks.ts'
import { ConsumerWarnings, consumerPart } from '../warnings.ts'
import { incoming } from './incoming.ts'
import { type CallHost, OneCallConsumer } from './one-call-consumer.ts'
import type { FailedReceipt, Inbox, InboxCallOptions, InboxMessage, Receipt } from './options.ts'
import { InboxWarnings } from './warnings.ts'

export class InboxShell<Tx> implements Inbox {
  readonly #shared: CallHost<Tx>
  readonly #warnings: InboxWarnings
  /** For each key, the end of the last call that has a message of it. */
  readonly #turns = new Map<string, Promise<void>>()
  /** Shared, so that the first calls go on in their order. */
  #probe: Promise<unknown> | undefined

  constructor(given: ConsumerSettings<Tx>, host: ConsumerHost<Tx>) {
    const settings = { ...given, secrets: host.secrets, ring: host.ring }
    const part = consumerPart(settings.consumer, 'Inbox')
    const reporters = reportersOf(host.reporter ?? new Reporter({ quiet: true }), settings.onEvent)
    const warnings = new ConsumerWarnings(reporters, part, settings)
    const onEventFailed = failureOf(`onEvent of ${part.subject}`, reporters.always)
    this.#warnings = new InboxWarnings(reporters.always, part.subject, settings, host)
    this.#shared = {
      settings,
      host,
      warnings,
      emit(event) {
        warnings.onEvent(event)
        callSafely(settings.onEvent, event, onEventFailed)
      },
    }
  }

  async receive(message: InboxMessage, options?: InboxCallOptions): Promise<Receipt> {
    const [receipt] = await this.#receive('inbox.receive', [message], options)
    if (receipt === undefined || receipt.outcome === 'failed') throw receipt?.error
    return receipt
  }

  async receiveAll(
    messages: readonly InboxMessage[],
    options?: InboxCallOptions,
  ): Promise<(Receipt | FailedReceipt)[]> {
    if (!Array.isArray(messages)) throw new TypeError(`inbox.receiveAll takes a list, got ${describe(messages)}`)
    const receipts = await this.#receive('inbox.receiveAll', messages, options)
    const failed = receipts.filter((receipt) => receipt.outcome === 'failed')
    // The host of such an inbox moves on after the call, and would skip the message.
    if (failed[0] !== undefined && this.#shared.settings.whenFailed === 'store') throw failed[0].error
    for (const { error } of failed) this.#warnings.failed(error)
    return receipts
  }

  async receiveSome(
    messages: readonly InboxMessage[],
    options?: InboxCallOptions,
  ): Promise<(Receipt | FailedReceipt)[]> {
    const receipts = await this.#receive('inbox.receiveAll', messages, options, 'receiveSome')
    for (const receipt of receipts) if (receipt.outcome === 'failed') this.#warnings.failed(receipt.error)
    return receipts
  }

  async drain(options?: InboxCallOptions): Promise<void> {
    const signal = await this.#begin('inbox.drain', options)
    const { host, settings } = this.#shared
    if (settings.holdingTypes !== undefined) await unlessAborted(signal, () => sortByHandlers(host.store, settings))
    await new OneCallConsumer(this.#shared).drain(signal)
  }

  async #receive(
    where: string,
    messages: readonly InboxMessage[],
    options: InboxCallOptions | undefined,
    how: 'receive' | 'receiveSome' = 'receive',
  ) {
    const deliveries = messages.map((message) => incoming(where, message))
    const signal = await this.#begin(where, options)
    const { settings: own } = this.#shared
    const settings = messages.length > own.prefetch ? { ...own, prefetch: messages.length } : own
    const first = deliveries.map((delivery) => examine(delivery, settings))
    const examined = first.some(isDecoding) ? await allDecoded(first, settings, signal) : first
    const call = new OneCallConsumer(this.#shared, this.#withSuspects(examined))
    const receipts = await this.#inTurn(examined, signal, () => call[how](signal))
    await unlessAborted(signal, () => this.#warnings.lookForOverdue())
    return receipts
  }

  async #begin(where: string, options: InboxCallOptions | undefined): Promise<AbortSignal | undefined> {
    const { signal } = waitOptions(where, options, ['signal'])
    refuseNesting(where)
    await unlessAborted(signal, () => this.#probeOnce())
    return signal
  }

  async #probeOnce(): Promise<void> {
    const { host, settings } = this.#shared
    await (this.#probe ??= checkAtStart(() => probeStore(host.store, settings)).catch((error: unknown) => {
      this.#probe = undefined
      throw error
    }))
  }

  /** A host may call for the next message of a key while the first one runs. (I8) */
  #inTurn<T>(all: readonly (Envelope | Refusal)[], signal: AbortSignal | undefined, run: () => Promise<T>): Promise<T> {
    const keys = all.flatMap((one) => ('key' in one ? (one.key ?? []) : []))
    const earlier = keys.flatMap((key) => this.#turns.get(key) ?? [])
    const own = earlier.length === 0 ? run() : untilAborted(Promise.all(earlier), signal).then(run)
    const turn = Promise.allSettled([own, ...earlier]).then(() => {
      for (const key of keys) if (this.#turns.get(key) === turn) this.#turns.delete(key)
    })
    for (const key of keys) this.#turns.set(key, turn)
    return own
  }

  /**
   * A suspect is stored before it runs, and after a crash only `drain` runs it again. So with `throw` the host has
   * `attemptsMax` deliveries to itself. Its count includes outages, so the count alone never quarantines a message. (I15)
   */
  #withSuspects(all: readonly (Envelope | Refusal)[]): (Envelope | Refusal)[] {
    const { settings } = this.#shared
    // Suspects run first, so one must not overtake an ordinary message of its key. (I8)
    const ordinaryKeys = new Set<string | undefined>()
    return all.map((examined) => {
      if ('reason' in examined) return examined
      if (isRetriedByHost(examined, settings))
        examined.suspect = (examined.delivery?.deliveryCount ?? 0) >= settings.attemptsMax
      if (ordinaryKeys.has(examined.key)) examined.suspect = false
      if (!examined.suspect && examined.key !== undefined) ordinaryKeys.add(examined.key)
      return examined
    })
  }
}

function untilAborted(promise: Promise<unknown>, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    const end = () => {
      signal?.removeEventListener('abort', end)
      resolve()
    }
    if (signal?.aborted === true) return end()
    signal?.addEventListener('abort', end)
    void promise.then(end)
  })
}

/** After its signal a call starts no check of the store, because the time of its host may be nearly over. */
async function unlessAborted(signal: AbortSignal | undefined, check: () => Promise<unknown>): Promise<void> {
  if (signal?.aborted !== true) await check()
}
