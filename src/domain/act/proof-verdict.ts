/**
 * Proof verdict: what a proof about an effect leads to. The proof comes from a webhook, an operator or a late answer.
 *
 * No proof replaces an effect's answer. A call that was applied but cannot become that answer is listed as unaccounted,
 * because it may have moved money (I11). ../effect/README.md shows the table.
 *
 * @module
 */

import type { VersionedAct } from '../../contracts/store/admin-act.ts'
import type { CallChanges } from '../../contracts/store/job/job-changes.ts'
import type { Lease } from '../../contracts/store/job/job-store.ts'
import type { CallView } from '../../contracts/store/job/job-view.ts'
import { ENCRYPTED, LOOKS_PROVEN, LOOKS_REFUTED, NO_RESULT } from '../../contracts/store/job/step-formats.ts'
import { type StepState } from '../../contracts/store/job/step-state.ts'
import { isGivenUpCall, isInDoubt, isRefusedResult } from '../stored/call-doubt.ts'
import { areOfOtherTexts, idHashOf, NO_TEXT } from '../stored/call-hashes.ts'
import { isEncryptedResult } from '../stored/encrypted-result.ts'

/** One call of an effect, as described by the owner that made it. */
export interface EffectCall {
  readonly id: string
  readonly name: string
  readonly requestHash: string
  readonly providerKey: string
  /** Which attempt of the effect it was; the first is 1. */
  readonly attempt: number
  /** Milliseconds since its start, rounded down. */
  readonly ageMs: number
  /** The lease under which it was made, and how long the operation's outcome is kept. */
  readonly owner?: (Pick<Lease, 'token' | 'fence'> & { readonly retentionMs: number }) | undefined
}

/**
 * An owner's knowledge of a call without a result.
 * - `turnedAway`: neither this attempt nor an earlier one did anything, as after a 429.
 * - `refused`: the provider has refused the effect, which contradicts a proof of success.
 * - `doubted`: it may have taken effect otherwise than the stored step says.
 */
export type CallFinding = 'turnedAway' | 'refused' | 'doubted'

export type EffectProof =
  | {
      readonly state: 'done' | 'refused'
      readonly result: string | null
      readonly resultVersion: number
      /** Comes with the encrypted result of a call (call-hashes.ts). */
      readonly idHash?: number | null | undefined
      /** What the sender found when it compared this result's id with the stored one. */
      readonly storedId?: 'other' | 'unreadable'
    }
  /**
   * Proven that nothing happened: the effect may be attempted again, with the same key. It becomes `intended`, with
   * `looks` = LOOKS_PROVEN.
   */
  | { readonly state: 'notApplied' }

/** The act that brings a proof about an effect. */
export interface ProofAct extends VersionedAct {
  /** Set if a person acts: milliseconds until the job is due. */
  readonly delayMs?: number | undefined
  /**
   * If set, the proof still has to be checked. The verdict `store` then writes this text and the proof's result, and leaves the
   * effect in doubt, so that no release builds on it unchecked.
   */
  readonly evidence?: string | undefined
  /** The evidence that the verdict `store` writes for a proof that counts at once. */
  readonly note?: string | undefined
}

/** A stored effect and its operation, read at one moment. */
export interface EffectFacts extends CallView {
  /** An unfinished operation is `held` while it has a live lease, and `free` otherwise. */
  readonly operation: 'held' | 'free' | 'succeeded' | 'rejected'
  readonly operationAgeMs: number
  readonly operationToken: string
  readonly operationFence: bigint
  readonly state: StepState
  readonly resultVersion: number
}

/** The call that a proof is about. Only the process that made the call knows its `attempt`. */
export interface ProvenCall {
  readonly providerKey: string
  readonly attempt?: number | undefined
  /** The provider has sent the proof, and will not send it again. */
  readonly isFromProvider?: boolean | undefined
  /** Decides instead of the table. */
  readonly finding?: CallFinding | undefined
}

interface Conditions {
  readonly proof: EffectProof['state']
  readonly key: 'present' | 'former'
  readonly effect: 'open' | 'done' | 'doneWithoutResult' | 'doneByOtherCall' | 'perhapsByOtherCall' | 'refused'
  readonly operation: EffectFacts['operation']
}

/**
 * - `store`: the proof is written to the effect, and the operation can continue.
 * - `listApplied`, `listPossible`: the call is listed as unaccounted.
 * - `unlist`: the call is taken off that list, if it is there as possibly applied.
 * - `decided`, `busy`: nothing changes.
 */
type ProofVerdict = 'store' | 'listApplied' | 'listPossible' | 'unlist' | 'decided' | 'busy'

type Rule = { readonly [Name in keyof Conditions]?: readonly Conditions[Name][] } & { readonly verdict: ProofVerdict }

/** The first matching rule decides. If none matches, the proof is stored. */
export const RESOLUTION_RULES: readonly Rule[] = [
  { proof: ['done'], effect: ['refused', 'doneByOtherCall'], verdict: 'listApplied' },
  { proof: ['done'], effect: ['perhapsByOtherCall'], verdict: 'listPossible' },
  { proof: ['done'], key: ['former'], effect: ['done', 'doneWithoutResult'], verdict: 'listApplied' },
  { proof: ['done'], key: ['former'], operation: ['succeeded'], verdict: 'listApplied' },
  { proof: ['done'], effect: ['open'], operation: ['rejected'], verdict: 'listApplied' },
  { proof: ['refused', 'notApplied'], key: ['former'], verdict: 'unlist' },
  { operation: ['succeeded', 'rejected'], verdict: 'decided' },
  { proof: ['done'], effect: ['doneWithoutResult'], verdict: 'store' },
  { effect: ['done', 'doneWithoutResult', 'refused'], verdict: 'decided' },
  // The owner's call may still be on its way, so it cannot be proven never to happen.
  { proof: ['notApplied'], operation: ['held'], verdict: 'busy' },
]

export interface Resolution {
  readonly verdict: ProofVerdict
  /** The call to list as unaccounted. With `store` it is a later call that may have been applied as well. */
  readonly listed?: { readonly providerKey: string; readonly applied: boolean }
  /** The hash of the id in the proof that lists the call. The step keeps it, so that a repeated webhook differs from a further charge. */
  readonly extraHash?: number | undefined
}

export function resolutionOf(facts: EffectFacts, proof: EffectProof, call: ProvenCall): Resolution {
  // Only a harmless call is given up in doubt, so it is no news that it has taken effect.
  if (isGivenUpCall(facts) && facts.looks < LOOKS_PROVEN) return { verdict: 'decided' }
  if (call.finding !== undefined) return resolutionOfFinding(facts, call)
  const resolution = resolutionByRules(facts, proof, call)
  // Nor is a further answer to a call that may happen twice.
  if (facts.delivery !== 'at-least-once' || call.attempt === undefined || isGivenUpCall(facts)) return resolution
  if (resolution.verdict === 'store') return { verdict: 'store' }
  return facts.state === 'done' || facts.state === 'refused' ? { verdict: 'decided' } : resolution
}

function resolutionByRules(facts: EffectFacts, proof: EffectProof, call: ProvenCall): Resolution {
  const key = call.providerKey === facts.providerKey ? 'present' : 'former'
  // Calls with one key are one effect if the provider drops repeats. Otherwise each attempt counts by itself.
  const attempt = key === 'present' && facts.delivery !== 'keyed' ? call.attempt : undefined
  const knowsBothAttempts = attempt !== undefined && facts.answeredAttempt !== null
  const byIds = key === 'present' && !knowsBothAttempts ? conditionByIds(facts, proof, call) : undefined
  const effect = byIds ?? effectCondition(facts, attempt)
  const verdict = verdictOf({ proof: proof.state, key, effect, operation: facts.operation })
  if (verdict === 'listApplied' || verdict === 'listPossible') {
    const listed = { providerKey: call.providerKey, applied: verdict === 'listApplied' }
    return { verdict, listed, extraHash: extraHashOf(facts, proof.state === 'done' ? idHashOf(proof) : null) }
  }
  const hasLaterCall = key === 'former' ? !facts.unused : attempt !== undefined && facts.attempts > attempt
  if (verdict === 'store' && hasLaterCall && isInDoubt(facts.state, facts.looks)) {
    return { verdict, listed: { providerKey: facts.providerKey, applied: false } }
  }
  return { verdict }
}

function extraHashOf(facts: EffectFacts, hash: number | null = null): number | undefined {
  return hash === null || hash === NO_TEXT || ignoresIds(facts) ? undefined : hash
}

/** One attempt cannot take effect twice, and an `at-least-once` call may. */
function ignoresIds({ delivery, attempts }: EffectFacts): boolean {
  return delivery === 'at-least-once' || attempts < 2
}

function resolutionOfFinding(facts: EffectFacts, { finding, providerKey, attempt }: ProvenCall): Resolution {
  const isProven = facts.state === 'done' && facts.answeredAttempt === null && !isRefusedResult(facts)
  // The owner replaces that proof with its own answer, so the proof's charge becomes an extra one.
  const extraHash = isProven ? extraHashOf(facts, facts.idHash) : undefined
  if (finding === 'doubted') return { verdict: 'listPossible', listed: { providerKey, applied: false }, extraHash }
  // The finding says nothing about a later attempt.
  if (providerKey !== facts.providerKey || attempt !== facts.attempts) return { verdict: 'decided' }
  if (finding === 'refused') {
    return isProven
      ? { verdict: 'listApplied', listed: { providerKey, applied: true }, extraHash }
      : { verdict: 'decided' }
  }
  const isUnfinished = facts.operation === 'held' || facts.operation === 'free'
  const isOpen = isInDoubt(facts.state, facts.looks) && facts.looks !== LOOKS_REFUTED
  return { verdict: isUnfinished && isOpen ? 'store' : 'decided' }
}

/** The members of the effect that the verdict `store` writes. Its key becomes the one that the answer belongs to. */
export function withProof(
  facts: EffectFacts,
  proof: EffectProof,
  { providerKey, attempt }: ProvenCall,
  act: ProofAct,
): CallChanges {
  const { evidence, note } = act
  const idHash = proof.state === 'notApplied' ? null : idHashOf(proof)
  const call = { providerKey, idHash, answeredAttempt: attempt ?? facts.answeredAttempt }
  // The flag `ENCRYPTED` is dropped for a person's unchecked result, or every owner would wait for a key to read nothing.
  const resultVersion = facts.resultVersion - (isEncryptedResult(facts.resultVersion) ? ENCRYPTED : 0)
  const proven =
    proof.state === 'notApplied'
      ? { ...call, state: 'intended' as const, result: null, resultVersion, looks: LOOKS_PROVEN }
      : { ...call, state: proof.state, result: proof.result, resultVersion: proof.resultVersion, looks: facts.looks }
  if (evidence === undefined) return note === undefined ? proven : { ...proven, evidence: note }
  return { ...proven, state: facts.state, looks: facts.looks === LOOKS_PROVEN ? 0 : facts.looks, evidence }
}

/**
 * Undo must never bring back a "not applied" that a proof has refuted: the call would be made again. Nor may a person who takes back
 * an unchecked proof hit the webhook that has replaced it.
 */
export function isUndoable({ looks, evidence }: EffectFacts, { delayMs }: ProofAct): boolean {
  return looks < LOOKS_PROVEN && (delayMs !== undefined || evidence?.includes('"proof":') !== true)
}

/** Whether a late answer belongs to this effect. */
export function isCallOf(facts: EffectFacts, call: EffectCall): boolean {
  const hasKey = facts.providerKey === call.providerKey || facts.formerKeys.includes(call.providerKey)
  // An erased effect has no hash, and its extra call must still be listed.
  return hasKey && ['', call.requestHash].includes(facts.requestHash) && isSameLife(facts, call)
}

/**
 * An operation that is younger than the call reuses an expired key. After a fail-over to a server whose clock is behind, it
 * only looks younger: then it still has the caller's token, or it was taken over and cannot have expired yet.
 */
function isSameLife(facts: EffectFacts, { ageMs, owner }: EffectCall): boolean {
  if (facts.operationAgeMs >= ageMs) return true
  if (owner === undefined) return false
  return facts.operationToken === owner.token || (facts.operationFence > owner.fence && ageMs < owner.retentionMs)
}

function verdictOf({ proof, key, effect, operation }: Conditions): ProofVerdict {
  const allows = (values: readonly string[] | undefined, value: string) => values?.includes(value) ?? true
  const matches = (rule: Rule) =>
    allows(rule.proof, proof) &&
    allows(rule.key, key) &&
    allows(rule.effect, effect) &&
    allows(rule.operation, operation)
  return RESOLUTION_RULES.find(matches)?.verdict ?? 'store'
}

/**
 * Two attempts with one key can both take effect: after a wrong "not applied", or if the provider has forgotten the key. Only the
 * ids in their results tell them apart. Another id makes the call certain, which lists it again if a person has closed it as only
 * possible. If the stored id is erased or cannot be decrypted, a person has to look.
 */
function conditionByIds(facts: EffectFacts, proof: EffectProof, call: ProvenCall): Conditions['effect'] | undefined {
  const { state, requestHash, idHash } = facts
  if (state !== 'done' || proof.state !== 'done' || ignoresIds(facts) || isRefusedResult(facts)) return undefined
  if (proof.storedId === 'other' || areOfOtherTexts(idHash, idHashOf(proof))) return 'doneByOtherCall'
  const isUnreadable =
    call.attempt === undefined ? proof.storedId === 'unreadable' : mayDifferFromProof(facts, idHashOf(proof))
  return isUnreadable || requestHash === '' ? 'perhapsByOtherCall' : undefined
}

/** A late answer is compared by its hash alone. The hash of the stored proof may have another key, and 0.3.0 stored none. */
function mayDifferFromProof({ answeredAttempt, resultVersion, idHash }: EffectFacts, hash: number | null): boolean {
  const mayHaveId = resultVersion !== NO_RESULT && idHash !== NO_TEXT
  return answeredAttempt === null && mayHaveId && hash !== null && hash !== NO_TEXT && hash !== idHash
}

function effectCondition(facts: EffectFacts, attempt: number | undefined): Conditions['effect'] {
  const { state, answeredAttempt } = facts
  if (state === 'refused' || isRefusedResult(facts)) return 'refused'
  if (state !== 'done') return 'open'
  if (attempt !== undefined && answeredAttempt !== attempt) {
    if (answeredAttempt !== null) return 'doneByOtherCall'
    // A result from `reconcile` or a webhook may belong to this call or to a later one.
    if (facts.attempts > attempt) return 'perhapsByOtherCall'
  }
  return facts.resultVersion === NO_RESULT ? 'doneWithoutResult' : 'done'
}
