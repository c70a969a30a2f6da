/**
 * An effect that has no result yet, as its owner holds it: what all stages of ./perform.ts know about it, and the writes that they share.
 *
 * @module
 */

import type { CompensationVerdict } from '../../contracts/store/effect/uncompensated-steps.ts'
import type { StepRecord } from '../../contracts/store/job/job-store.ts'
import type { LostWindow } from '../../contracts/store/job/lost-window.ts'
import { LOOKS_PROVEN } from '../../contracts/store/job/step-formats.ts'
import { standingFor } from '../../shared/on-error.ts'
import { showsMoney } from '../payment/facts.ts'
import type { FailedCall } from './call-end.ts'
import type { CallState } from './call-state.ts'
import { emitUnknown } from './events.ts'
import type { Situation } from './next-action.ts'
import type { Delivery } from './options.ts'
import { Notes } from './repair-evidence.ts'
import { storedAnswer } from './result.ts'
import { askAgainInMs, RetryPolicy } from './retry-policy.ts'
import type { EffectSettings } from './settings.ts'
import { changeEffect, type EffectPort, listCall, readAgain, submitProof } from './step-writes.ts'
import { Answers } from './store-answer.ts'
import { Suspended } from './suspended.ts'

const NOT_APPLIED = { state: 'notApplied' } as const
const NO_RECONCILE = 'the provider cannot be queried (no `reconcile`)'
const OTHER_KEY = 'a lost call may have had another provider key, so search the provider by your reference'
const SPENT = 'it has used up its attemptsMax, and may have taken effect'
const KEY_UNREAD = 'its call has not sent idempotencyKey, so look it up by its request, and not by the key'

/** The place of an effect among the steps of its handler. */
export interface EffectStep {
  readonly name: string
  readonly position: number
  readonly stored: StepRecord | undefined
  readonly followsFailure?: boolean
  /** The operation is rejected: a call in doubt is settled, and counts as refused if it was not applied. */
  readonly isHalted?: boolean
  /** A later step is stored, so the handler has built on this one's result. */
  readonly isFollowed?: boolean
  /** For a call without an intent, which stores it with its result. */
  readonly verdict?: CompensationVerdict | undefined
}

/** Wraps the result, which can be any value. */
export interface Answered {
  readonly value: unknown
}

/** A turn of the loop ends with the result, or with new knowledge for the next turn. */
export type CallProgress = Answered | CallState

export class OpenEffect<Request, Result> {
  readonly port: EffectPort
  readonly name: string
  readonly isHalted: boolean
  readonly settings: EffectSettings<Request, Result>
  /** Derives the provider key. A key that can never succeed is replaced by that of the next generation. */
  readonly keyOf: (generation: number) => string
  readonly retryPolicy: RetryPolicy
  readonly notes: Notes
  readonly answers: Answers<Request, Result>
  #lastFailure: FailedCall | undefined
  /** An attempt that a person has declared "not applied" while it could still reach the provider. */
  #dismissed: CallState | undefined

  constructor(
    port: EffectPort,
    { name, isHalted }: EffectStep,
    settings: EffectSettings<Request, Result>,
    keyOf: (generation: number) => string,
  ) {
    this.port = port
    this.name = name
    this.isHalted = isHalted === true
    this.settings = settings
    this.keyOf = keyOf
    this.retryPolicy = new RetryPolicy(port, settings)
    this.answers = new Answers(port, name, settings)
    this.notes = new Notes(settings.settleAfterMs, settings.reconcile !== undefined)
  }

  /** The input of `nextAct`. @param doubt - Replaces that of `known`, to ask what would follow if the attempt were lost. */
  situation(known: CallState, doubt: boolean = known.doubt): Situation {
    const { reconcile, key, keyAgeMaxMs, attemptsMax, isHarmless } = this.settings
    // Once a proof has ended the doubt, the key is kept: it may be that of the lost call, which the proof has overlooked.
    const isOtherKey = doubt && this.lostWindow?.hadOtherId === true && key === undefined && known.keyGeneration === 0
    return {
      doubt,
      keySpoiled: known.keySpoiled,
      delivery: this.delivery,
      isHalted: this.isHalted,
      isHarmless,
      attemptsLeft: attemptsMax && attemptsMax + (this.notes.attemptsBefore ?? 0) - known.attempts,
      hasReconcile: reconcile !== undefined,
      keyAlive: !isOtherKey && (keyAgeMaxMs === null || performance.now() - known.firstAttemptMs < keyAgeMaxMs),
    }
  }

  /** The provider cannot recognise the repeat of an attempt that came without its key. */
  get delivery(): Delivery {
    return this.notes.ignoresKey && this.settings.delivery === 'keyed' ? 'at-most-once' : this.settings.delivery
  }

  /** Whether `call` has to use the `idempotencyKey` that it is given. */
  get mustReadKey(): boolean {
    return this.settings.delivery === 'keyed' && this.settings.key === undefined
  }

  /** Set if this call may have been made in a time that the database has lost, and a repeat could do harm. */
  get lostWindow(): LostWindow | undefined {
    const { delivery, stored } = this.settings
    const { lostWindow } = this.port.held
    const isSpared = lostWindow?.onlyMoney === true && (delivery === 'keyed' || !showsMoney(stored.facts))
    return delivery === 'at-least-once' || isSpared ? undefined : lostWindow
  }

  /** The last attempt of this owner, if it has failed and no pause has followed yet. */
  get lastFailure(): FailedCall | undefined {
    return this.#lastFailure
  }

  failed(call: FailedCall): void {
    this.#lastFailure = call
  }

  /** Waits after a failed attempt. If the wait is long, it throws, so that the operation is released for that time. */
  async pauseAfterFailure(known: CallState): Promise<void> {
    const failed = this.#lastFailure
    if (failed === undefined) return
    this.#lastFailure = undefined
    if (!known.doubt && known.looks < LOOKS_PROVEN) await this.storeNotApplied(known)
    await this.retryPolicy.rest(this.name, failed)
  }

  dismissedTooEarly(known: CallState): void {
    this.#dismissed = known
  }

  /** Call it before an attempt that the provider will not recognise as a repeat, because both may then take effect. */
  async listDismissed(): Promise<void> {
    if (this.#dismissed === undefined || this.settings.delivery === 'at-least-once') return
    await listCall(this.port, this.answers.callOf(this.#dismissed), 'doubted')
    this.#dismissed = undefined
  }

  /** The evidence for a call that certainly did nothing. */
  evidenceWithoutDoubt(known: CallState): string {
    this.notes.ignoresKey = false
    return this.notes.encode(known, { isTurnedAway: !known.proven || undefined, isTooEarly: this.#dismissed && true })
  }

  /** Stores that no attempt has taken effect. Otherwise the next owner would be in doubt. */
  async storeNotApplied(known: CallState): Promise<void> {
    const change = { to: 'looked', looks: LOOKS_PROVEN, evidence: this.evidenceWithoutDoubt(known) } as const
    if ((await changeEffect(this.port, this.name, change)) === 'decided')
      await submitProof(this.port, this.name, known.providerKey, NOT_APPLIED)
  }

  /** Stores the notes, and how often `reconcile` has said "not applied". */
  async storeNotes(known: CallState): Promise<CallState> {
    await changeEffect(this.port, this.name, { to: 'looked', looks: known.looks, evidence: this.notes.encode(known) })
    return known
  }

  whyUnknown(known: CallState): string {
    if (this.notes.ignoresKey) return KEY_UNREAD
    if (this.lostWindow?.hadOtherId === true) return OTHER_KEY
    if ((this.situation(known).attemptsLeft ?? 1) <= 0) return SPENT
    return this.lostWindow === undefined ? NO_RECONCILE : `it may have run in lost commits, and ${NO_RECONCILE}`
  }

  /**
   * Stores the doubt, and suspends the operation. It returns only if a proof has decided the effect meanwhile.
   *
   * @param dueInMs - When to look again. undefined: by the age of the doubt; null: never, because only a person or a webhook can help.
   */
  async markUnknown(known: CallState, reason: string, dueInMs: number | null | undefined): Promise<Answered> {
    const change = { to: 'unknown', evidence: this.notes.encode(known) } as const
    if ((await changeEffect(this.port, this.name, change)) === 'decided') return await this.readProof()
    if (known.unknownSinceMs === null)
      emitUnknown(this.port, this.name, this.settings.reconcile === undefined ? 'no-reconcile' : 'no-proof')
    const ageMs = known.unknownSinceMs === null ? 0 : performance.now() - known.unknownSinceMs
    const doubt = new Suspended(this.name, 'unknown', dueInMs === undefined ? askAgainInMs(ageMs) : dueInMs, reason)
    throw this.#lastFailure === undefined ? doubt : standingFor(this.#lastFailure.error, doubt)
  }

  /** A webhook or a person has decided the effect, and their proof is its result. */
  async readProof(): Promise<Answered> {
    return { value: storedAnswer(await readAgain(this.port, this.name)) }
  }
}
