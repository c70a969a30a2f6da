/**
 * Run: takes messages through an attempt and does what was decided about them. Deliveries are acknowledged by the
 * caller, after this has returned `done`: then everything about the message is committed. (I9, R31, R34)
 *
 * @module
 */

import type {
  DeliveryClaim,
  InboxQuarantineReason,
  InboxVerdict,
  NewQuarantine,
  NewWaiting,
} from '../../contracts/store/inbox.ts'
import { describeError } from '../../shared/error-name.ts'
import { OnceError } from '../../shared/errors.ts'
import { pause } from '../../shared/waiting.ts'
import {
  type AttemptResult,
  type AttemptSettings,
  attempt,
  type ConsumerStop,
  isTrouble,
  type Work,
} from './attempt.ts'
import { afterFailure, afterVerdict, type Limits, type Next } from './decide.ts'
import type { Envelope, Refusal } from './envelope.ts'
import type { MessageEvents } from './message-events.ts'
import type { ConsumerHost } from './options.ts'

/**
 * What the caller does with an item.
 * - `done`: everything about it is durable: acknowledge.
 * - `again`: try it again after a pause; with `reclaim` its claim is gone, and it is claimed anew.
 * - `trouble`: the store cannot be asked: keep it, unacknowledged.
 * - `stopped`: cut off: hand it back.
 */
export type Disposition =
  | { readonly kind: 'done' | 'stopped' }
  | { readonly kind: 'again'; readonly afterMs: number; readonly reclaim?: boolean }
  | { readonly kind: 'trouble'; readonly error: unknown }

export interface ProcessorSettings extends AttemptSettings, Limits {
  /** How soon a message that stands behind another is looked at again, milliseconds. */
  readonly pollMs: number
}

/** An attempt whose retries are used up. */
export type Tried = Exclude<AttemptResult, { kind: 'conflict' | 'doubtful' }>

const DONE: Disposition = { kind: 'done' }
const RETRIES_MAX = 5
/** Batches that wait for their marks after one with a message that was not new: such messages seldom come alone. */
const CAREFUL_BATCHES = 32
const UNRESOLVED_PAUSE_MS = 200
/**
 * Connections lost under one message that are the store's trouble; from then on they are the message's: whatever it makes
 * its handler do ends the session each time, and it must not hold up the others for ever (B47, R34).
 */
export const LOSSES_MAX = 3
/** Longest pause of a message that the store refuses for a reason of its own. */
const REFUSED_PAUSE_MS_MAX = 5_000

export class Processor<Tx> {
  readonly #host: ConsumerHost<Tx>
  readonly #settings: ProcessorSettings
  readonly #tell: MessageEvents
  readonly #running: ConsumerStop
  readonly #refusedPauseMs: number
  /** Batches left that wait for their marks before the handler starts. */
  #careful = 0

  constructor(host: ConsumerHost<Tx>, settings: ProcessorSettings, tell: MessageEvents, running: ConsumerStop) {
    this.#host = host
    this.#settings = settings
    this.#refusedPauseMs = Math.min(REFUSED_PAUSE_MS_MAX, settings.backoff.maxMs)
    this.#tell = tell
    this.#running = running
  }

  /** One message in a transaction of its own; `handler` undefined = none for its type. Never throws. */
  async one(item: Envelope, work: Work<Tx> | undefined): Promise<Disposition> {
    try {
      // Its last permitted run ended without a word: the process died.
      if (item.claim !== undefined && item.claim.attempts > this.#settings.attemptsMax) {
        return await this.#quarantine(item, 'exhausted', undefined)
      }
      if (work === undefined) {
        return await this.#carryOut(item, { kind: 'wait', reason: 'no-handler', dueInMs: 0 }, undefined)
      }
      const startedMs = performance.now()
      const result = await this.attempted([item], work)
      if (result.kind !== 'committed') return await this.settle(item, result)
      this.#tell.applied(item, result, startedMs)
      return DONE
    } catch (error) {
      return this.#refusedByStore(item, error)
    }
  }

  /** Deliveries that can never be handled: all together, or one by one when the store refuses one of them. */
  async refuse(refusals: readonly Refusal[]): Promise<Map<Refusal, Disposition>> {
    const dispositions = new Map<Refusal, Disposition>()
    try {
      await this.#host.store.quarantine(refusals.map(quarantineRow))
      for (const refusal of refusals) {
        this.#tell.refused(refusal)
        dispositions.set(refusal, DONE)
      }
    } catch (error) {
      const [only] = refusals
      if (isTrouble(error)) {
        for (const refusal of refusals) dispositions.set(refusal, { kind: 'trouble', error })
      } else if (only !== undefined && refusals.length === 1) {
        dispositions.set(only, { kind: 'again', afterMs: this.#refusedPauseMs })
      } else {
        for (const refusal of refusals) {
          for (const [key, disposition] of await this.refuse([refusal])) dispositions.set(key, disposition)
        }
      }
    }
    return dispositions
  }

  /** Stores a redelivered message before it runs, so its attempt is counted even if it crashes the process. (I15) */
  async claim(
    item: Envelope,
    owner: string,
    leaseMs: number,
  ): Promise<Disposition | Extract<DeliveryClaim, { kind: 'claimed' }>> {
    return await this.#guarded(item, async () => {
      const answer = await this.#host.store.claimDelivery(item.mark, item.kept(), { owner, leaseMs })
      switch (answer.kind) {
        case 'claimed':
          return answer
        case 'stored':
        case 'quarantined':
          return DONE
        case 'duplicate':
        case 'mismatch':
        case 'expired':
        case 'busy':
          return await this.#verdict(item, answer.kind)
      }
    })
  }

  /** Returns and reports the messages that were applied before. @throws the error of the store. */
  async findDuplicates(items: readonly Envelope[]): Promise<readonly Envelope[]> {
    const verdicts = await this.#host.store.lookup(items.map((item) => item.mark))
    const duplicates = items.filter((_, index) => verdicts[index] === 'duplicate')
    for (const item of duplicates) this.#tell.met('duplicate', item)
    return duplicates
  }

  async #guarded<T>(item: Envelope, act: () => Promise<T>): Promise<T | Disposition> {
    try {
      return await act()
    } catch (error) {
      return this.#refusedByStore(item, error)
    }
  }

  /** A store that refuses one message for a reason of its own holds up that message only. */
  #refusedByStore(item: Envelope, error: unknown): Disposition {
    if (isTrouble(error)) return { kind: 'trouble', error }
    this.#tell.error(item, error)
    return { kind: 'again', afterMs: this.#refusedPauseMs }
  }

  /** An attempt, repeated at once when the database asks for a fresh transaction, or the marks have to be asked first. */
  async attempted(items: readonly Envelope[], work: Work<Tx>): Promise<Tried> {
    if (this.#running.stopped) return { kind: 'stopped' }
    let careful = this.#isCareful(items)
    for (let round = 1; ; ) {
      const result = await attempt(this.#host, items, work, this.#settings, this.#running, careful)
      if (result.kind === 'doubtful') {
        this.#careful = CAREFUL_BATCHES
        careful = true
        continue
      }
      if (result.kind !== 'conflict') return result
      if (round > RETRIES_MAX) {
        const error =
          result.error ?? new OnceError('TOO_BUSY', `The transaction was rolled back by conflicts ${round} times`)
        return { kind: 'failed', error }
      }
      await pause(Math.random() * 10 * 2 ** round)
      round += 1
    }
  }

  #isCareful(items: readonly Envelope[]): boolean {
    if (items.length === 1 || this.#careful === 0) return false
    this.#careful -= 1
    return true
  }

  /** Does what follows from an attempt that did not apply the message. Never throws. */
  async settle(item: Envelope, result: Exclude<Tried, { kind: 'committed' }>): Promise<Disposition> {
    return await this.#guarded(item, () => this.#follow(item, result))
  }

  async #follow(item: Envelope, result: Exclude<Tried, { kind: 'committed' }>): Promise<Disposition> {
    switch (result.kind) {
      case 'refused':
        return await this.#verdict(item, result.verdicts[0] ?? 'busy')
      case 'failed':
        return await this.#failed(item, result.error)
      case 'unresolved':
        return await this.#unresolved(item)
      case 'connectionLost':
        return await this.#lost(item, result.error)
      case 'fenced':
        return this.#fenced(item)
      case 'trouble':
        return { kind: 'trouble', error: result.error }
      case 'unfit':
        return this.#refusedByStore(item, result.error)
      case 'stopped':
        return { kind: 'stopped' }
    }
  }

  async #unresolved(item: Envelope): Promise<Disposition> {
    this.#tell.met('unresolved', item)
    item.marksFirst = true
    item.losses += 1
    if (item.losses <= LOSSES_MAX) return { kind: 'again', afterMs: UNRESOLVED_PAUSE_MS }
    // The mark decides before anything is counted.
    const [verdict] = await this.#host.store.lookup([item.mark])
    if (verdict !== undefined && verdict !== 'new') return await this.#verdict(item, verdict)
    return await this.#failed(item, new OnceError('COMMIT_UNRESOLVED', 'The database did not confirm the commit'))
  }

  async #lost(item: Envelope, error: unknown): Promise<Disposition> {
    item.losses += 1
    return item.losses <= LOSSES_MAX ? { kind: 'trouble', error } : await this.#failed(item, error)
  }

  async #verdict(item: Envelope, verdict: InboxVerdict): Promise<Disposition> {
    if (verdict === 'new') return DONE
    if (verdict === 'busy') item.busy += 1
    if (verdict === 'mismatch') this.#tell.met('mismatch', item)
    if (verdict === 'duplicate') this.#tell.met('duplicate', item)
    return await this.#carryOut(item, afterVerdict(verdict, item.busy, this.#settings.pollMs), undefined)
  }

  /**
   * The row of its claim is gone: somebody else has applied the message, or has it waiting. Or a crash of the server has
   * lost the claim, which was written without waiting for the disk; then the broker's copy is the only one. So with a
   * delivery in hand the store is asked again before anything is acknowledged.
   */
  #fenced(item: Envelope): Disposition {
    this.#tell.met('leaseLost', item)
    return item.delivery === undefined ? DONE : { kind: 'again', afterMs: UNRESOLVED_PAUSE_MS, reclaim: true }
  }

  async #failed(item: Envelope, error: unknown): Promise<Disposition> {
    const undecodable = item.message.undecodable !== undefined
    return await this.#carryOut(item, afterFailure(error, undecodable, item.message.attempt, this.#settings), error)
  }

  async #carryOut(item: Envelope, next: Next, error: unknown): Promise<Disposition> {
    switch (next.kind) {
      case 'settle':
        if (item.claim !== undefined) await this.#host.store.discard(item.claim)
        return DONE
      case 'again':
        item.marksFirst = true
        return { kind: 'again', afterMs: next.afterMs }
      case 'quarantine':
        return await this.#quarantine(item, next.reason, error)
      case 'wait':
        return await this.#wait(item, next, error)
    }
  }

  async #wait(item: Envelope, next: Extract<Next, { kind: 'wait' }>, error: unknown): Promise<Disposition> {
    const { store } = this.#host
    if (item.claim === undefined) {
      const row = waitingRow(item, next, next.reason === 'failed' ? item.message.attempt : 0, error)
      const [result] = await store.wait([row])
      if (result === 'mismatch') {
        this.#tell.met('mismatch', item)
        return await this.#quarantine(item, 'mismatch', undefined)
      }
    } else {
      const text = error === undefined ? undefined : describeError(error)
      const { reason, dueInMs } = next
      const result = await store.postpone(item.claim, { reason, dueInMs, error: text })
      if (result === 'fenced') return this.#fenced(item)
    }
    this.#tell.waiting(item, next, error)
    return DONE
  }

  async #quarantine(item: Envelope, reason: InboxQuarantineReason, error: unknown): Promise<Disposition> {
    const { store } = this.#host
    const text = error === undefined ? undefined : describeError(error)
    const attempts = item.claim?.attempts ?? (reason === 'exhausted' || error !== undefined ? item.message.attempt : 0)
    if (item.claim === undefined) {
      const { mark, message } = item
      const { redelivered } = message
      await store.quarantine([{ mark, delivery: item.kept(), reason, attempts, error: text, redelivered }])
    } else if ((await store.quarantineClaimed(item.claim, { reason, error: text })) === 'fenced') {
      return this.#fenced(item)
    }
    this.#tell.quarantined(item, reason, attempts, error)
    return DONE
  }
}

/** A message as it is put into waiting. */
export function waitingRow(
  item: Envelope,
  next: { readonly reason: NewWaiting['reason']; readonly dueInMs: number },
  attempts: number,
  error: unknown,
): NewWaiting {
  return {
    mark: item.mark,
    delivery: item.kept(),
    reason: next.reason,
    attempts,
    dueInMs: next.dueInMs,
    error: error === undefined ? undefined : describeError(error),
  }
}

function quarantineRow(refusal: Refusal): NewQuarantine {
  const { mark, kept, reason, error, delivery } = refusal
  return { mark, delivery: kept, reason, attempts: 0, error, redelivered: delivery.redelivered }
}
