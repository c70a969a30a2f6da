/**
 * Store answer: how the provider's answer to a call is stored, also if a proof was faster or the lease is over.
 *
 * The provider's own answer replaces a proof that came during the call, because only this owner could have built on that proof.
 * So both orders of arrival end alike.
 *
 * @module
 */

import { GIVEN_UP_VERSION } from '../../contracts/store/job/step-formats.ts'
import { UnsavedAnswer } from '../lease/unsaved-answer.ts'
import { OUTCOME_VERSION } from '../operation/outcome.ts'
import { certainDeclineOf, type Refusing } from '../payment/declined-result.ts'
import { isRefusedResult } from '../stored/call-doubt.ts'
import { providerIdIn } from '../stored/call-hashes.ts'
import type { CallState } from './call-state.ts'
import { EffectRefused, GAVE_UP, RefusedResult } from './refused-error.ts'
import { encodeEvidence } from './repair-evidence.ts'
import { type Result as GivenResult, lacksResult, refusalOf, resultOf, storedAnswer } from './result.ts'
import type { EffectSettings } from './settings.ts'
import {
  changeEffect,
  type EffectPort,
  listCall,
  type OwnCall,
  readAgain,
  submitAnswer,
  submitFinding,
  submitProof,
  untilAnswered,
  writeVerdicts,
} from './step-writes.ts'
import { Suspended } from './suspended.ts'
import { reportContradiction } from './warnings.ts'

const NOT_APPLIED = { status: undefined, codes: ['NOT_APPLIED'] }

/**
 * For a decline that is stored as a result. The answer that code without `declined` has stored stays "done", and is judged again in
 * every attempt.
 */
export async function refuseStored(port: EffectPort, name: string, decline: Refusing): Promise<never> {
  await refuseProof(port, name, decline)
  // Without a verdict, a cancel would list the call for a refund.
  await writeVerdicts(port, new Map([[name, 'settled']]))
  throw new EffectRefused(name, refusalOf(decline, port.resultBytesMax).refusal)
}

/** Replaces the result of a proof. Returns if the result is the call's own answer. @throws {EffectRefused} */
export async function refuseProof(port: EffectPort, name: string, decline: Refusing): Promise<void> {
  const { refusal, result } = refusalOf(decline, port.resultBytesMax)
  const overProofOf = (await readAgain(port, name)).effect?.providerKey
  const change = { to: 'refused', result, resultVersion: OUTCOME_VERSION, overProofOf } as const
  // `changeEffect` would count each replay as progress.
  const answer = await untilAnswered(port, () => port.store.changeEffect(port.held.lease, name, change))
  // After a lost answer, the repeated write finds its own refusal.
  if (answer !== 'decided' || (await readAgain(port, name)).state === 'refused') throw new EffectRefused(name, refusal)
}

function isStoredRefusal(error: unknown): boolean {
  return error instanceof EffectRefused || error instanceof RefusedResult
}

export class Answers<Request, Result> {
  readonly #port: EffectPort
  readonly #name: string
  readonly #settings: EffectSettings<Request, Result>

  constructor(port: EffectPort, name: string, settings: EffectSettings<Request, Result>) {
    this.#port = port
    this.#name = name
    this.#settings = settings
  }

  /** Stores the answer to a call. If the fenced write fails, the answer is submitted as a proof, which needs no lease. */
  async keepOrSubmit(known: CallState, value: Result, made?: GivenResult): Promise<unknown> {
    try {
      return await this.keep(known, value, false, made)
    } catch (error) {
      // These errors come from an answer that is stored.
      if (!(error instanceof Suspended || isStoredRefusal(error))) await this.submit(known, value)
      throw error
    }
  }

  /** Like `keepOrSubmit`, but the handler gets the result before it is stored (../lease/unsaved-answer.ts). */
  async keepLater(known: CallState, value: Result): Promise<unknown> {
    const { held } = this.#port
    const name = this.#name
    const result = await resultOf(name, this.#settings, value, this.#port)
    const isUsual = result.decline === undefined && !lacksResult({ state: 'done', ...result.stored })
    // The output of a step is stored before its result, and followers take it for final when the step has ended.
    if (!isUsual || held.output || held.unsaved || held.stopped || held.isOver)
      return await this.keepOrSubmit(known, value, result)
    const change = { to: 'done', ...result.stored, attempt: known.attempts, overProofOf: known.providerKey } as const
    const unsaved = new UnsavedAnswer({ name, change }, () => held.pending.add(save()))
    const save = async () => {
      const kept = await this.keepOrSubmit(known, value, { ...result, give: () => unsaved }).catch((error: unknown) => {
        if (!isStoredRefusal(error)) throw error
      })
      // The handler has built on another answer than the stored one, so it must start again.
      if (kept !== unsaved) throw new Suspended(name, 'processing', 0, `${name}: a proof has contradicted its answer`)
      held.saved(unsaved)
    }
    held.written?.changing(name, change)
    held.saveWithNextWrite(unsaved)
    return result.give()
  }

  /** @param isFound - The result comes from `reconcile`. */
  async keep(known: CallState, value: Result, isFound = false, made?: GivenResult): Promise<unknown> {
    const { providerKey } = known
    const attempt = isFound ? undefined : known.attempts
    const result = made ?? (await resultOf(this.#name, this.#settings, value, this.#port))
    if (result.decline !== undefined) return await this.refuse(known, result.decline)
    const change = { to: 'done', ...result.stored, attempt } as const
    if ((await changeEffect(this.#port, this.#name, change)) === 'stored') return result.give()
    const first = await readAgain(this.#port, this.#name)
    const isSameKey = first.effect?.providerKey === providerKey
    // Listed first, because the proof's id is gone once it is replaced.
    if (isSameKey && this.#areTwoEffects(known, first.result, change.result))
      await listCall(this.#port, this.callOf(known), 'doubted')
    const proof = { state: 'done', ...result.stored } as const
    if (isSameKey && !lacksResult(proof)) {
      const own = { ...change, overProofOf: providerKey }
      if ((await changeEffect(this.#port, this.#name, own)) === 'stored') return result.give()
    }
    // The first answer stays, so the store judges whether this one is a second effect.
    if (isSameKey && !isFound) await submitAnswer(this.#port, this.callOf(known), result.stored)
    else await submitProof(this.#port, this.#name, providerKey, proof)
    // One of these writes may have stored the result without saying so.
    const kept = await readAgain(this.#port, this.#name)
    return lacksResult(kept) ? result.give() : storedAnswer(kept)
  }

  #areTwoEffects({ attempts }: CallState, ...results: readonly (string | null)[]): boolean {
    const ids = new Set(results.flatMap((text) => providerIdIn(text ?? 'null') ?? []))
    return attempts > 1 && ids.size > 1 && this.#settings.delivery !== 'at-least-once'
  }

  /** Submits an answer that this owner cannot store, so that the effect does not stay unknown. */
  async submit(known: CallState, value: Result): Promise<void> {
    const { stored, decline } = await resultOf(this.#name, this.#settings, value, this.#port)
    if (decline !== undefined) await submitFinding(this.#port, this.callOf(known), 'refused')
    else await submitAnswer(this.#port, this.callOf(known), stored)
  }

  /**
   * Returns only if another call's result, or a proof that stays, is stored.
   *
   * @param failure - Absent if a halted owner ends a call that did nothing. That is no answer of the provider, and replaces no proof.
   * @throws {EffectRefused} {RefusedResult}
   */
  async refuse(known: CallState, failure?: Refusing): Promise<unknown> {
    const { providerKey } = known
    const { refusal, result } = refusalOf(failure ?? NOT_APPLIED, this.#port.resultBytesMax)
    const change = { to: 'refused', result, resultVersion: OUTCOME_VERSION, ...this.#forRedrive(known) } as const
    if ((await changeEffect(this.#port, this.#name, change)) !== 'decided') throw new EffectRefused(this.#name, refusal)
    await submitProof(this.#port, this.#name, providerKey, { state: 'notApplied' })
    const first = await readAgain(this.#port, this.#name)
    const isProven = first.state === 'done' && !isRefusedResult(first.effect)
    if (failure === undefined || !isProven || first.effect?.providerKey !== providerKey) return storedAnswer(first)
    // A proof of the decline contradicts nothing.
    if (certainDeclineOf(this.#settings, () => storedAnswer(first)) !== undefined) return storedAnswer(first)
    // Listed first, so that a crash between the two writes hides nothing.
    await listCall(this.#port, this.callOf(known), 'refused')
    const isReplaced =
      (await changeEffect(this.#port, this.#name, { ...change, overProofOf: providerKey })) === 'stored'
    if (isReplaced || known.attempts === 1) reportContradiction(this.#port, this.#name)
    return storedAnswer(await readAgain(this.#port, this.#name))
  }

  /**
   * Ends the call without an answer. Returns only if a result was faster. @throws {EffectRefused}
   *
   * @param last - The failure of the last attempt. Its status stays out of `refusal.status`, where a handler would take it for a decline.
   */
  async giveUp(known: CallState, last: Refusing | undefined): Promise<unknown> {
    const why = last?.status === undefined ? (last?.codes.slice(0, 1) ?? []) : [`HTTP ${last.status}`]
    const { refusal, result } = refusalOf({ status: undefined, codes: [GAVE_UP, ...why] }, this.#port.resultBytesMax)
    const change = { to: 'refused', result, resultVersion: GIVEN_UP_VERSION, ...this.#forRedrive(known) } as const
    if ((await changeEffect(this.#port, this.#name, change)) === 'stored') throw new EffectRefused(this.#name, refusal)
    return storedAnswer(await readAgain(this.#port, this.#name))
  }

  /** A call that is opened again keeps its evidence, and gets its whole `attemptsMax` once more. */
  #forRedrive({ attempts }: CallState): { readonly evidence?: string } {
    if (this.#settings.attemptsMax === undefined) return {}
    return { evidence: encodeEvidence({ attemptsBefore: attempts }, undefined) }
  }

  callOf({ providerKey, attempts: attempt, lastAttemptMs: startedMs }: CallState): OwnCall {
    return { name: this.#name, requestHash: this.#settings.requestHash, providerKey, attempt, startedMs }
  }
}
