/**
 * Perform: one effect, from its intent to its answer, across any number of attempts and owners.
 *
 * The intent (request, key) is committed before the first call, and each attempt is counted before it starts. What is
 * done next is decided by ./decide.ts from what is stored and what was seen. Between the last check of the lease and the
 * call lies an instant in which an owner can be replaced; only the provider's key, or asking it, makes such a late call
 * harmless.
 *
 * @module
 */

import { LOOKS_PROVEN, LOOKS_REFUTED, type StepRecord } from '../../contracts/store/job.ts'
import { OnceError } from '../../shared/errors.ts'
import { OUTCOME_VERSION } from '../operation/outcome.ts'
import { type Answer, askReconcile, attemptCall } from './call.ts'
import { judgeNotApplied, nextAct } from './decide.ts'
import { EffectRefused, Suspended } from './failure.ts'
import { downstreamKey } from './key.ts'
import { after, beginning, type Known, resumed } from './known.ts'
import type { EffectSettings } from './options.ts'
import { askAgainInMs, Patience, reasonOf } from './patience.ts'
import { type Classified, providerKey } from './provider/index.ts'
import { changeEffect, type EffectPort, readAgain, readStep, tellAnswer, tellProof, writeStep } from './record.ts'
import { repeatEffect } from './repeat.ts'
import { findResult, lacksResult, refusalOf, resultOf, storedAnswer } from './result.ts'

const NOT_APPLIED = { state: 'notApplied' } as const

/** The answer of an effect, whatever it is. */
interface Answered {
  readonly value: unknown
}

/** A turn of the loop ends with the answer, or with new knowledge for the next turn. */
type Turn = Answered | Known

/** Runs or resumes an effect, and gives its result in the stored form. @throws {EffectRefused} {Suspended} */
export async function performEffect<Request, Result>(
  port: EffectPort,
  step: { readonly name: string; readonly position: number; readonly stored: StepRecord | undefined },
  settings: EffectSettings<Request, Result>,
): Promise<unknown> {
  const { name, stored } = step
  if (stored !== undefined && lacksResult(stored)) return await findResult(port, stored, settings)
  if (stored !== undefined && isAnswered(stored)) return storedAnswer(stored)
  const keyOf = (generation: number) => providerKey(downstreamKey(port.operationId, name, generation), settings.profile)
  // With an intent of code that was more careful, it is gone on from there.
  if (settings.delivery === 'at-least-once' && stored === undefined)
    return await repeatEffect(port, step, settings, keyOf)
  return await new Effect(port, step, settings, keyOf).run(stored)
}

function isAnswered({ state }: StepRecord): boolean {
  return state === 'done' || state === 'refused'
}

class Effect<Request, Result> {
  readonly #port: EffectPort
  readonly #name: string
  readonly #position: number
  readonly #settings: EffectSettings<Request, Result>
  readonly #keyOf: (generation: number) => string
  readonly #patience: Patience
  /** An attempt of this owner that has failed and was not followed by a pause yet. */
  #failed: Extract<Answer, { readonly kind: 'failed' }> | undefined

  constructor(
    port: EffectPort,
    { name, position }: { readonly name: string; readonly position: number },
    settings: EffectSettings<Request, Result>,
    keyOf: (generation: number) => string,
  ) {
    this.#port = port
    this.#name = name
    this.#position = position
    this.#settings = settings
    this.#keyOf = keyOf
    this.#patience = new Patience(port, settings.patienceMs)
  }

  async run(stored: StepRecord | undefined): Promise<unknown> {
    let fresh = stored === undefined
    let step = stored
    if (step === undefined) {
      this.#port.held.signal.throwIfAborted()
      step = await this.#intend()
    }
    if (step !== undefined && isAnswered(step)) return storedAnswer(step)
    // Written by this owner a moment ago: its first attempt is counted and has not started.
    fresh &&= step === undefined || step.fence === this.#port.held.lease.fence
    const known = fresh ? beginning(this.#keyOf(0), performance.now()) : this.#resumed(step as StepRecord)
    let turn = await this.#turn(known, fresh)
    while (!('value' in turn)) turn = await this.#turn(turn, false)
    return turn.value
  }

  /** @param isCounted - The intent has already counted the next attempt. */
  async #turn(known: Known, isCounted: boolean): Promise<Turn> {
    const act = nextAct({ ...known, ...this.#facts(known) })
    if (act === 'unknown') return await this.#unknown(known, 'the provider cannot be queried (no `reconcile`)', null)
    if (act === 'reconcile') return await this.#reconcile(known)
    // Also after a proof that nothing was applied, or a provider that keeps failing would be called without end.
    await this.#rest(known)
    if (act === 'newKey') return await this.#countAndAttempt(await this.#newKey(known))
    return await (isCounted ? this.#attempt(known) : this.#countAndAttempt(known))
  }

  #facts(known: Known) {
    const { delivery, reconcile, keyAgeMaxMs } = this.#settings
    return {
      delivery,
      hasReconcile: reconcile !== undefined,
      keyAlive: keyAgeMaxMs === null || performance.now() - known.firstAttemptMs < keyAgeMaxMs,
    }
  }

  /** Commits the intent. Undefined = it is ours and new; a step = it was there (an answer of ours had been lost). */
  async #intend(): Promise<StepRecord | undefined> {
    const { delivery, request, requestHash } = this.#settings
    const effect = { delivery, request, requestHash, providerKey: this.#keyOf(0) }
    const intent = { name: this.#name, position: this.#position, type: 'effect', state: 'intended', effect } as const
    const answer = await writeStep(this.#port, { ...intent, result: null, resultVersion: OUTCOME_VERSION })
    // Found there although nothing was stored at the start: our own write, twice. Nothing was called in between.
    return answer === 'stored' ? undefined : await readStep(this.#port, this.#name)
  }

  #resumed({ effect, state }: StepRecord): Known {
    if (effect === undefined)
      throw new OnceError('STEP_CHANGED', `The stored step "${this.#name}" is not a call to a provider`)
    return resumed(effect, state, this.#settings.looks, performance.now())
  }

  async #newKey(known: Known): Promise<Known> {
    const key = this.#keyOf(known.keyGeneration + 1)
    await changeEffect(this.#port, this.#name, { to: 'newKey', providerKey: key })
    return after(known, { kind: 'newKey', providerKey: key, atMs: performance.now() })
  }

  async #countAndAttempt(known: Known): Promise<Turn> {
    this.#port.held.signal.throwIfAborted()
    const keyed = this.#settings.delivery === 'keyed'
    const keyAgeMaxMs = keyed ? this.#settings.keyAgeMaxMs : null
    const answer = await changeEffect(this.#port, this.#name, {
      to: 'attempt',
      attempt: known.attempts + 1,
      keyAgeMaxMs,
    })
    if (answer === 'expired') return after(known, { kind: 'keyExpired' })
    if (answer === 'decided') return await this.#decided()
    return await this.#attempt(after(known, { kind: 'counted', atMs: performance.now() }))
  }

  async #attempt(known: Known): Promise<Turn> {
    this.#patience.count()
    const answer = await this.#call(known)
    if (answer.kind === 'result') return { value: await this.#keepOrTell(known, answer.value as Result) }
    const { existingId } = answer.failure
    if (existingId !== undefined && this.#settings.reconcile === undefined) {
      // The provider names what is there; nobody can be asked for more.
      return { value: await this.#keepOrTell(known, { id: existingId } as Result) }
    }
    const next = after(known, { kind: 'failed', failure: answer.failure })
    if (next.refused) return await this.#refuse(next, answer.failure)
    this.#failed = answer
    if (answer.failure.kind === 'applied')
      await changeEffect(this.#port, this.#name, { to: 'looked', looks: next.looks })
    return next
  }

  async #call(known: Known): Promise<Answer> {
    const { signal } = this.#port.held
    if (signal.aborted) {
      this.#port.held.check()
      if (!known.doubt) await this.#settleProof(known)
      signal.throwIfAborted()
    }
    // The last look before something leaves that cannot be taken back.
    this.#port.held.check()
    const call = {
      idempotencyKey: known.providerKey,
      attempt: known.attempts,
      signal,
    }
    const answer = await attemptCall(this.#settings, call, (running) => {
      const told = running.then((value) => this.#tellAnswer(known, value))
      this.#port.held.pending.add(told).catch(() => {})
    })
    // A result counts also when the lease is over by now.
    if (answer.kind === 'failed') this.#port.held.check()
    return answer
  }

  /** Waits between a failed attempt and the next one, or gives the operation back. */
  async #rest(known: Known): Promise<void> {
    const answer = this.#failed
    if (answer === undefined) return
    this.#failed = undefined
    const waitMs = this.#patience.after(answer)
    if (this.#patience.allows(waitMs)) return await this.#patience.wait(waitMs)
    if (!known.doubt && known.looks < LOOKS_PROVEN) await this.#settleProof(known)
    throw new Suspended(this.#name, 'processing', waitMs, reasonOf(answer), { cause: answer.error })
  }

  /** An attempt that certainly did nothing must not be doubted by the next owner. */
  async #settleProof({ providerKey }: Known): Promise<void> {
    const answer = await changeEffect(this.#port, this.#name, { to: 'looked', looks: LOOKS_PROVEN })
    if (answer === 'decided') await tellProof(this.#port, providerKey, NOT_APPLIED)
  }

  async #reconcile(known: Known): Promise<Turn> {
    this.#port.held.check()
    const answer = await askReconcile(this.#settings, {
      idempotencyKey: known.providerKey,
      attempt: known.attempts,
      signal: this.#port.held.signal,
    })
    this.#port.held.check()
    if (answer.kind === 'found') return { value: await this.#keep(known, answer.value as Result, true) }
    if (answer.kind === 'stillUnknown') return await this.#unknown(known, answer.reason, undefined)
    if (known.looks === LOOKS_REFUTED) {
      return await this.#unknown(
        known,
        'the provider says that it was applied, and reconcile that it was not',
        undefined,
      )
    }
    const { settleAfterMs, looks } = this.#settings
    const lastAttemptAgeMs = performance.now() - known.lastAttemptMs
    const judged = judgeNotApplied(known.looks, { lastAttemptAgeMs, settleAfterMs, looks })
    if (judged.kind === 'early') return await this.#lookAgain(known, 'too early to believe', judged.waitMs)
    const next = after(known, { kind: judged.kind === 'proven' ? 'proven' : 'looked' })
    await changeEffect(this.#port, this.#name, { to: 'looked', looks: next.looks })
    return judged.kind === 'proven' ? next : await this.#lookAgain(next, 'looked once', judged.waitMs)
  }

  async #lookAgain(known: Known, reason: string, waitMs: number): Promise<Turn> {
    if (!this.#patience.lasts(waitMs)) return await this.#unknown(known, reason, waitMs)
    await this.#patience.wait(waitMs)
    return known
  }

  /** @param dueInMs - undefined: by the age of the doubt; null: nobody can be asked. */
  async #unknown(known: Known, reason: string, dueInMs: number | null | undefined): Promise<Answered> {
    if ((await changeEffect(this.#port, this.#name, { to: 'unknown' })) === 'decided') return await this.#decided()
    const ageMs = known.unknownSinceMs === null ? 0 : performance.now() - known.unknownSinceMs
    throw new Suspended(this.#name, 'unknown', dueInMs === undefined ? askAgainInMs(ageMs) : dueInMs, reason)
  }

  /** A webhook or a person was faster: what they have proven is the answer. */
  async #decided(): Promise<Answered> {
    return { value: storedAnswer(await readAgain(this.#port, this.#name)) }
  }

  /** Stores the answer to a call. What could not be stored as its owner is told as anybody could. */
  async #keepOrTell(known: Known, value: Result): Promise<unknown> {
    try {
      return await this.#keep(known, value)
    } catch (error) {
      // Those two speak of what is stored.
      const isStored = error instanceof Suspended || error instanceof EffectRefused
      if (!isStored) await this.#tellAnswer(known, value)
      throw error
    }
  }

  /** Stores the result. The first answer wins: a webhook may have been faster. */
  async #keep(known: Known, value: Result, isFound = false): Promise<unknown> {
    const { providerKey } = known
    const attempt = isFound ? undefined : known.attempts
    const result = await resultOf(this.#name, this.#settings, value, this.#port.resultBytesMax)
    if ((await changeEffect(this.#port, this.#name, { to: 'done', ...result.stored, attempt })) === 'stored')
      return result.give()
    const first = await readAgain(this.#port, this.#name)
    if (first.effect?.providerKey !== providerKey) {
      // It was the proof for an earlier key: the effect has happened twice.
      await tellProof(this.#port, providerKey, { state: 'done', ...result.stored })
    } else if (attempt !== undefined && this.#settings.delivery !== 'keyed') {
      // The stored one may be that of an earlier call, which came late: no key makes the two one effect.
      await this.#tellStored(known, result.stored)
    }
    // Our own write, whose answer was lost.
    return lacksResult(first) ? result.give() : storedAnswer(first)
  }

  /** Nobody is to ask for what this process has been told, although the effect is not its own any more. */
  async #tellAnswer(known: Known, value: Result): Promise<void> {
    const { stored } = await resultOf(this.#name, this.#settings, value, this.#port.resultBytesMax)
    await this.#tellStored(known, stored)
  }

  async #tellStored(
    { providerKey, attempts: attempt, lastAttemptMs }: Known,
    stored: Pick<StepRecord, 'result' | 'resultVersion'>,
  ): Promise<void> {
    const { requestHash } = this.#settings
    await tellAnswer(this.#port, { name: this.#name, requestHash, providerKey, attempt }, lastAttemptMs, stored)
  }

  async #refuse({ providerKey }: Known, failure: Classified): Promise<Answered> {
    const { refusal, result } = refusalOf(failure, this.#port.resultBytesMax)
    const change = { to: 'refused', result, resultVersion: OUTCOME_VERSION } as const
    if ((await changeEffect(this.#port, this.#name, change)) === 'decided') {
      await tellProof(this.#port, providerKey, NOT_APPLIED)
      return await this.#decided()
    }
    throw new EffectRefused(this.#name, refusal)
  }
}
