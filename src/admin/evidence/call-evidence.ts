/**
 * Call evidence: what is known about a call without a result, and what speaks against a proof. Pure. (I11)
 *
 * @module
 */

import type { StepRecord } from '../../contracts/store/job/job-store.ts'
import { LOOKS_PROVEN, LOOKS_REFUTED } from '../../contracts/store/job/step-formats.ts'
import { evidenceOf, type StoredEvidence } from '../../domain/effect/repair-evidence.ts'
import { shellWord } from '../../shared/shell-word.ts'

/** The default of the option, for a call that an earlier release made. */
export const SETTLE_ASSUMED_MS = 120_000

/** The evidence about a call without a result. */
export interface CallEvidence {
  readonly effect: string
  /** The option of the effect. Null, like `hasReconcile`, if an earlier release or a store without evidence wrote the step. */
  readonly settleAfterMs: number | null
  readonly hasReconcile: boolean | null
  /** Milliseconds for which the last attempt can still take effect. */
  readonly settlesInMs: number
  /** The last answer of `reconcile` about the last attempt. */
  readonly lastAnswer: { readonly kind: 'found' | 'notApplied' | 'stillUnknown'; readonly ageMs: number } | null
  /** A person's proof that waits for its check by `reconcile`, or has failed it. */
  readonly proof: { readonly kind: 'found' | 'notApplied'; readonly isContradicted: boolean } | null
  /** The same in sentences. The wording may improve. */
  readonly known: readonly string[]
}

/** A reason to refuse a proof. */
export interface Objection {
  readonly code: 'too-early' | 'contradicted' | 'id-in-use'
  readonly message: string
}

const WORDS = { found: 'found', notApplied: 'not applied', stillUnknown: 'still unknown' } as const

/** Undefined for a step that is no call, or has its answer. */
export function callEvidence(step: StepRecord): CallEvidence | undefined {
  const { name, state, effect } = step
  if (effect === undefined || state === 'done' || state === 'refused') return undefined
  const stored = evidenceOf(step)
  const { settleAfterMs = null, hasReconcile = null, answer, answerAfterMs = 0, proof, isContradicted = false } = stored
  const ageMs = effect.lastAttemptAgeMs
  const settlesInMs =
    effect.looks === LOOKS_PROVEN ? 0 : Math.max(0, Math.ceil((settleAfterMs ?? SETTLE_ASSUMED_MS) - ageMs))
  const lastAnswer = answer === undefined ? null : { kind: answer, ageMs: Math.max(0, ageMs - answerAfterMs) }
  const limit = settleAfterMs === null ? `not recorded; ${span(SETTLE_ASSUMED_MS)} assumed` : span(settleAfterMs)
  const settles = settlesInMs > 0 ? `can take effect for another ${span(settlesInMs)}` : 'can no longer arrive'
  const known = [
    `The last attempt of ${shellWord(name)} began ${span(ageMs)} ago, and ${settles} (settleAfterMs: ${limit}).`,
    lastAnswer === null
      ? withoutAnswer(hasReconcile)
      : `Its reconcile answered "${WORDS[lastAnswer.kind]}" ${span(lastAnswer.ageMs)} ago.`,
    ...proofLines(stored),
  ]
  const waiting = proof === undefined ? null : { kind: proof, isContradicted }
  return { effect: name, settleAfterMs, hasReconcile, settlesInMs, lastAnswer, proof: waiting, known }
}

/** The call has a person's proof, and needs no other. */
export function awaitsCheck(step: StepRecord): boolean {
  const { proof, isContradicted } = evidenceOf(step)
  return proof !== undefined && isContradicted !== true
}

export function objectionsTo(proof: 'found' | 'notApplied', step: StepRecord): Objection[] {
  const call = callEvidence(step)
  if (call === undefined) return []
  const [name, looks = 0] = [shellWord(step.name), step.effect?.looks]
  // An earlier release counts its answers in `looks` only.
  const said =
    looks === LOOKS_REFUTED
      ? 'found'
      : looks > 0 && call.lastAnswer?.kind !== 'found'
        ? 'notApplied'
        : call.lastAnswer?.kind
  const objections: Objection[] = []
  const until = new Date(Math.ceil((Date.now() + call.settlesInMs) / 1_000) * 1_000).toISOString().replace('.000', '')
  if (proof === 'notApplied' && call.settlesInMs > 0) {
    const message = `It is too early for "not applied": ${name} may still take effect, and would then happen twice. Wait until ${until}, and look at the provider again.`
    objections.push({ code: 'too-early', message })
  }
  if (proof === 'notApplied' && said === 'found') {
    objections.push({
      code: 'contradicted',
      message: `The provider has said that ${name} took effect. Look its result up there.`,
    })
  }
  if (proof === 'notApplied' && call.proof?.kind === 'found' && !call.proof.isContradicted) {
    const message = `A person has already found a result for ${name}. If that was a wrong resolve, undo it first.`
    objections.push({ code: 'contradicted', message })
  }
  // The call may have arrived after such an answer. The owner asks again before it builds on the proof.
  const isEarly = looks === 0 && (evidenceOf(step).answerAfterMs ?? 0) < (call.settleAfterMs ?? 0)
  if (proof === 'found' && said === 'notApplied' && isEarly && call.settlesInMs > 0) {
    const message = `The provider has not shown ${name} yet. Check that your result belongs to this provider key, and wait until ${until}.`
    objections.push({ code: 'contradicted', message })
  }
  if (proof === 'found' && said === 'notApplied' && !isEarly) {
    const message =
      looks === LOOKS_PROVEN
        ? `The call ${name} is recorded as not applied. If that was a wrong resolve, undo it first.`
        : `The provider has said that ${name} did not take effect. Check that your result belongs to this provider key.`
    objections.push({ code: 'contradicted', message })
  }
  return objections
}

function withoutAnswer(hasReconcile: boolean | null): string {
  if (hasReconcile === null) return 'It is not recorded whether it has a reconcile.'
  return hasReconcile
    ? 'Its reconcile has not answered yet.'
    : 'It has no reconcile, so only a person or a webhook can settle it.'
}

function proofLines({ proof, answer, isContradicted }: StoredEvidence): string[] {
  if (proof === undefined) return []
  const given = `A person has resolved it as "${WORDS[proof]}"`
  if (isContradicted !== true) return [`${given}. That is checked with reconcile when the operation continues.`]
  const how = answer === proof ? 'found a result with another id' : 'contradicts that'
  return [`${given}, but reconcile ${how}. Look at the provider, and resolve it again.`]
}

function span(ms: number): string {
  if (ms < 180_000) return `${Math.round(ms / 1_000)} s`
  return ms < 10_800_000 ? `${Math.round(ms / 60_000)} min` : `${Math.round(ms / 3_600_000)} h`
}
