/**
 * The attempts of an effect: each is counted in the store, sent to the provider, and judged by its result or failure.
 *
 * @module
 */

import { LOOKS_PROVEN } from '../../contracts/store/job/step-formats.ts'
import { looksDeclined } from '../payment/decline.ts'
import type { Classified } from '../provider/index.ts'
import { isPaymentProfile } from '../provider/payment-profiles.ts'
import type { CallEnd, FailedCall } from './call-end.ts'
import { after, type CallState } from './call-state.ts'
import { attemptCall } from './call-with-timeout.ts'
import { keyAfterFailure } from './custom-key.ts'
import { KeyWatch } from './key-use.ts'
import { nextAct } from './next-action.ts'
import type { Answered, CallProgress, OpenEffect } from './open-effect.ts'
import { pauseOf, shareRetryAfter } from './pause-and-limit.ts'
import { changeEffect, submitFinding } from './step-writes.ts'
import { reportKeyUnused, reportRefusalInDoubt } from './warnings.ts'

/** A result waits for the next write only if its key outlasts the lease by this time. */
const KEY_SPARE_MS = 600_000

/** Whether an attempt has sent its provider key. `unsure` also stands for a call that needs none. */
type KeyUse = 'sent' | 'unsent' | 'unsure'

export class Attempts<Request, Result> {
  readonly #effect: OpenEffect<Request, Result>
  /** The key for which the provider has replayed a stored failure to this owner. */
  #failingKey: string | undefined
  /** The first refusal in doubt is not reported, because the provider may mark the next one as a replay. */
  #wasRefused = false

  constructor(effect: OpenEffect<Request, Result>) {
    this.#effect = effect
  }

  /** @param isCounted - The intent has counted this attempt already. */
  async withSameKey(known: CallState, isCounted: boolean): Promise<CallProgress> {
    // Also after a proof that nothing was applied. Otherwise a provider that keeps failing would be called without end.
    await this.#effect.pauseAfterFailure(known)
    return await (isCounted ? this.#attempt(known) : this.#countAndAttempt(known))
  }

  async withNewKey(known: CallState): Promise<CallProgress> {
    const key = this.#nextKey(known)
    // The key is stored before the pause, which may end this ownership. The next owner would not know that the old key is spoiled.
    const next = key === undefined ? after(known, { kind: 'keyKept' }) : await this.#storeKey(known, key)
    // With a new key the store has forgotten that nothing was applied, so the pause has to store that again.
    await this.#effect.pauseAfterFailure(key === undefined ? next : { ...next, looks: 0 })
    return await this.#countAndAttempt(next)
  }

  /**
   * The application's own key also keeps other systems from repeating the call, so neither its age nor a mismatch replaces it. Only a
   * stored failure does, because that key can never succeed.
   */
  #nextKey({ providerKey, keyGeneration }: CallState): string | undefined {
    const { settings, keyOf } = this.#effect
    if (settings.key === undefined) return keyOf(keyGeneration + 1)
    return this.#failingKey === providerKey ? keyAfterFailure(providerKey, settings.profile) : undefined
  }

  async #storeKey(known: CallState, providerKey: string): Promise<CallState> {
    const { port, name } = this.#effect
    await this.#effect.listDismissed()
    await changeEffect(port, name, { to: 'newKey', providerKey })
    return after(known, { kind: 'newKey', providerKey, atMs: performance.now() })
  }

  async #countAndAttempt(known: CallState): Promise<CallProgress> {
    const effect = this.#effect
    const { port, name, settings } = effect
    const paused = await pauseOf(port)
    if (paused !== undefined) {
      // A new key has made the store forget that nothing was applied.
      if (!known.doubt) await effect.storeNotApplied(known)
      throw paused
    }
    port.held.throwIfStopped()
    if (effect.delivery !== 'keyed' || !effect.situation(known, true).keyAlive) await effect.listDismissed()
    // Without doubt the application's own key may be sent at any age.
    const keyed = effect.delivery === 'keyed' && (known.doubt || settings.key === undefined)
    const keyAgeMaxMs = keyed ? settings.keyAgeMaxMs : null
    const counted = await changeEffect(port, name, { to: 'attempt', attempt: known.attempts + 1, keyAgeMaxMs })
    if (counted === 'expired') return after(known, { kind: 'keyExpired' })
    if (counted === 'decided') return await effect.readProof()
    return await this.#attempt(after(known, { kind: 'counted', atMs: performance.now() }))
  }

  async #attempt(known: CallState): Promise<CallProgress> {
    const { retryPolicy, settings } = this.#effect
    retryPolicy.count()
    const watch = settings.delivery === 'keyed' ? this.#watchKey(known) : undefined
    const end = await this.#call(known, watch)
    const keyUse = await this.#keyUseOf(watch, end)
    return await (end.kind === 'result' ? this.#succeeded(known, end, keyUse) : this.#failed(known, end, keyUse))
  }

  async #call(known: CallState, watch: KeyWatch | undefined): Promise<CallEnd> {
    const { port, settings, answers } = this.#effect
    // The last check before the call, which cannot be taken back.
    port.held.check()
    const { stopped } = port.held
    if (stopped !== undefined) {
      if (!known.doubt) await this.#effect.storeNotApplied(known)
      throw stopped
    }
    const call = { idempotencyKey: known.providerKey, attempt: known.attempts }
    const givenUp = (running: Promise<CallEnd>) => {
      const submitted = running.then((end) =>
        end.kind === 'result'
          ? answers.submit(known, end.value as Result)
          : this.#submitLateFailure(known, end.failure),
      )
      port.held.pending.add(submitted).catch(() => {})
    }
    return await attemptCall(port, settings, call, givenUp, watch)
  }

  async #succeeded(known: CallState, end: CallEnd & { kind: 'result' }, keyUse: KeyUse): Promise<Answered> {
    const { port, settings, answers } = this.#effect
    const { delivery } = settings
    const repeatIsHarmless = delivery === 'at-least-once' || (delivery === 'keyed' && keyUse !== 'unsent')
    const mayBeRepeat = end.isRetry === true || (keyUse === 'unsent' && known.doubt)
    if (mayBeRepeat && !repeatIsHarmless) await submitFinding(port, answers.callOf(known), 'doubted')
    const value = end.value as Result
    const mayWait = keyUse === 'sent' && this.#isRepeatedAfterCrash(known)
    return { value: await (mayWait ? answers.keepLater(known, value) : answers.keepOrSubmit(known, value)) }
  }

  async #failed(known: CallState, end: FailedCall, keyUse: KeyUse): Promise<CallProgress> {
    const effect = this.#effect
    const { port, name, settings, answers } = effect
    const { failure } = end
    // The provider names an existing object, and there is no `reconcile` to fetch it.
    if (failure.existingId !== undefined && settings.reconcile === undefined)
      return { value: await answers.keepOrSubmit(known, { id: failure.existingId } as Result) }

    const next = after(known, { kind: 'failed', failure })
    try {
      port.held.check()
      if (next.refused || (failure.kind === 'refused' && this.#ignoresDoubt))
        return { value: await answers.refuse(next, failure) }
      // Both are stored at once, because a cancel or a stop may end this ownership during the pause.
      if (!next.doubt) await effect.storeNotApplied(next)
      else if (keyUse === 'unsent') await this.#storeKeyUnsent(next)
    } catch (error) {
      if (port.held.isOver) await this.#submitLateFailure(known, failure)
      throw error
    }

    if (failure.kind === 'refused') await this.#refusedInDoubt(known, failure)
    effect.failed(end)
    if (failure.kind === 'storedFailure') this.#failingKey = known.providerKey
    if (failure.kind === 'applied') await changeEffect(port, name, { to: 'looked', looks: next.looks })
    await shareRetryAfter(port, name, end)
    return next.doubt ? next : { ...next, looks: LOOKS_PROVEN }
  }

  /** The refusal speaks only for this attempt, so an earlier one may still have taken effect. */
  async #refusedInDoubt(known: CallState, failure: Classified): Promise<void> {
    const { port, name, settings, answers } = this.#effect
    if (this.#wasRefused) reportRefusalInDoubt(port, name)
    this.#wasRefused = true
    // A decline is the exception, because a provider hardly declines a key that it has charged.
    if (looksDeclined(settings.profile, failure)) await submitFinding(port, answers.callOf(known), 'refused')
  }

  /** Submits a response that came after the time limit or the end of the lease. An error without a status may stem from the abort. */
  async #submitLateFailure(known: CallState, failure: Classified): Promise<void> {
    if (failure.status === undefined) return
    const { port, answers } = this.#effect
    const next = after(known, { kind: 'failed', failure })
    if (next.refused) await submitFinding(port, answers.callOf(known), 'refused')
    // Otherwise the next owner would repeat the call in doubt, and could then believe no refusal of it.
    if (!next.doubt)
      await submitFinding(port, answers.callOf(known), 'turnedAway', this.#effect.evidenceWithoutDoubt(next))
  }

  /** Such a call has an intent only to count its attempts. Without `attemptsMax` a refusal would be final too. */
  get #ignoresDoubt(): boolean {
    const { delivery, isHarmless, attemptsMax } = this.#effect.settings
    return delivery === 'at-least-once' && isHarmless && attemptsMax !== undefined
  }

  /** Whether a crash before the result is stored would only make a worker send the same key again, for a call that moves no money. */
  #isRepeatedAfterCrash(known: CallState): boolean {
    const { movement, profile, declined, keyAgeMaxMs } = this.#effect.settings
    const { held } = this.#effect.port
    const mayBeMoney = movement.mayBeMoney || movement.isOwed || declined !== undefined || isPaymentProfile(profile)
    // After one such crash the result is stored at once, because the handler's next lines may be the cause.
    if (mayBeMoney || !held.isOfWorker || known.attempts > 1) return false
    const outlastsLease =
      keyAgeMaxMs === null || performance.now() - known.firstAttemptMs + held.leaseMs + KEY_SPARE_MS < keyAgeMaxMs
    return outlastsLease && nextAct(this.#effect.situation(known, true)) === 'call'
  }

  #watchKey(known: CallState): KeyWatch {
    const { port, settings, notes } = this.#effect
    const store = (isUnused: boolean) => {
      const evidence = notes.encode(known, { ignoresKey: isUnused || undefined })
      return changeEffect(port, this.#effect.name, { to: 'looked', looks: known.looks, evidence })
    }
    const effect = `${port.held.gate?.kind} ${settings.name}`
    return new KeyWatch(port.reporter, { effect, key: known.providerKey, isOwnKey: settings.key !== undefined, store })
  }

  async #keyUseOf(watch: KeyWatch | undefined, end: CallEnd): Promise<KeyUse> {
    const { port, settings, mustReadKey } = this.#effect
    const writing = watch?.end()
    await writing
    // A call that was turned away early, as in its request for a token, may not have come to the key yet.
    const hasReachedProvider = end.kind === 'result' || end.failure.kind !== 'transient'
    if (watch?.isUsed !== false || !hasReachedProvider) return mustReadKey && writing === undefined ? 'sent' : 'unsure'
    reportKeyUnused(port, settings, port.held.gate?.kind)
    return 'unsent'
  }

  /** The next owner has not seen the attempt, and would trust the key. */
  async #storeKeyUnsent(known: CallState): Promise<void> {
    this.#effect.notes.ignoresKey = true
    await this.#effect.storeNotes(known)
  }
}
