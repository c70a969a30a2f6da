/**
 * Repair evidence: what a step keeps for the person who repairs it, and how an owner judges that person's proof. Pure. (I11)
 *
 * A stored text may be older than the last attempt of its step, so each finding names the call that it is about.
 *
 * @module
 */

import type { StepRecord, StoredEffect } from '../../contracts/store/job/job-store.ts'
import { isInDoubt } from '../stored/call-doubt.ts'
import type { Reconciliation } from './call-with-timeout.ts'

interface Findings {
  /** The last answer of `reconcile`. A failure is no answer. */
  readonly answer?: Reconciliation['kind'] | undefined
  /** Milliseconds from the start of the last attempt to that answer. */
  readonly answerAfterMs?: number | undefined
  /** A person's proof that no owner has accepted yet. The step holds its result. */
  readonly proof?: 'found' | 'notApplied' | undefined
  readonly isContradicted?: boolean | undefined
  /** A proof said "not applied" before `settleAfterMs` had passed, and counted at once. */
  readonly isTooEarly?: boolean | undefined
  /** The provider has turned every attempt away, so it has stored nothing for the key. */
  readonly isTurnedAway?: boolean | undefined
}

/** Empty for a step that an earlier release wrote. */
export interface StoredEvidence extends Findings {
  readonly settleAfterMs?: number | undefined
  readonly hasReconcile?: boolean | undefined
  /** An attempt may have taken effect without its key (./key-use.ts). */
  readonly ignoresKey?: true | undefined
  /** The attempts before the last redrive, which do not count towards `attemptsMax`. */
  readonly attemptsBefore?: number | undefined
}

type Call = Pick<StoredEffect, 'attempts' | 'keyGeneration'>

function callName({ attempts, keyGeneration }: Call): string {
  return `${attempts}/${keyGeneration}`
}

export function encodeEvidence(evidence: StoredEvidence, call: Call | undefined): string {
  return JSON.stringify({ ...evidence, call: call && callName(call) })
}

/** The evidence that an owner writes with each change of its effect. */
export class Notes {
  /** Holds for as long as the doubt, over all attempts. */
  ignoresKey = false
  attemptsBefore: number | undefined
  readonly #settings: StoredEvidence
  #findings: Findings = {}
  #call: string | undefined

  constructor(settleAfterMs: number, hasReconcile: boolean) {
    this.#settings = { settleAfterMs, hasReconcile }
  }

  about(call: Call): Findings {
    return callName(call) === this.#call ? this.#findings : {}
  }

  add(call: Call, findings: Findings): void {
    this.#findings = { ...this.about(call), ...findings }
    this.#call = callName(call)
  }

  /** @param call - Absent for the intent. */
  encode(call?: Call, more?: StoredEvidence): string {
    const ignoresKey = this.ignoresKey || undefined
    const { attemptsBefore } = this
    return encodeEvidence(
      { ...(call && this.about(call)), ignoresKey, attemptsBefore, ...more, ...this.#settings },
      call,
    )
  }
}

/** Without findings about an earlier call, and without a proof that another one has overtaken. */
export function evidenceOf({
  state,
  effect,
}: Pick<StepRecord, 'state'> & {
  readonly effect?: (Call & Pick<StoredEffect, 'looks' | 'evidence'>) | undefined
}): StoredEvidence {
  if (effect?.evidence === undefined) return {}
  const { call, proof, isContradicted, ...stored } = JSON.parse(effect.evidence) as StoredEvidence & {
    readonly call?: string
  }
  const { settleAfterMs, hasReconcile, ignoresKey, attemptsBefore } = stored
  if (call !== callName(effect))
    return { settleAfterMs, hasReconcile, attemptsBefore, ...(ignoresKey && { ignoresKey }) }
  return isInDoubt(state, effect.looks) ? { ...stored, proof, isContradicted } : stored
}

/** The member `id` of a result in its stored form. */
export function idInResult(result: string | null): string | undefined {
  const id: unknown = (JSON.parse(result ?? 'null') as { readonly id?: unknown } | null)?.id
  return typeof id === 'string' || typeof id === 'number' ? String(id) : undefined
}

/**
 * A provider that cannot say leaves the decision to the person, unless it could say before.
 *
 * @param before - The findings before this answer.
 * @param results - The person's result and the provider's, in their stored form.
 */
export function judgeProof(
  before: Findings,
  answer: Reconciliation,
  results: readonly (string | null)[],
): 'accepted' | 'contradicted' | 'unchecked' {
  if (answer.kind === 'stillUnknown') {
    return answer.hasFailed === true || (before.answer ?? answer.kind) !== answer.kind ? 'unchecked' : 'accepted'
  }
  const ids = new Set(results.flatMap((result) => idInResult(result) ?? []))
  return answer.kind === before.proof && ids.size < 2 ? 'accepted' : 'contradicted'
}
