/**
 * Step row transitions: how a step changes, for stores that read it, decide in the process and write it back. Instants are the store's.
 *
 * @module
 */

import type { CallChanges, WriteOf } from '../../contracts/store/job/job-changes.ts'
import type {
  EffectChange,
  EffectIntent,
  NewStep,
  StepRecord,
  StoredEffect,
  UnknownEffect,
} from '../../contracts/store/job/job-store.ts'
import type { StepView } from '../../contracts/store/job/job-view.ts'
import type { LostWindow } from '../../contracts/store/job/lost-window.ts'
import { END_POSITION } from '../../contracts/store/job/signal.ts'
import { LOOKS_PROVEN } from '../../contracts/store/job/step-formats.ts'
import { isInDoubt } from './call-doubt.ts'
import { idHashOf, referenceHashOf } from './call-hashes.ts'

/** The state of an effect in addition to its step, with instants instead of ages. */
export interface EffectRow extends Omit<StoredEffect, 'firstAttemptAgeMs' | 'lastAttemptAgeMs' | 'unknownAgeMs'> {
  readonly firstAttemptAtMs: number
  readonly lastAttemptAtMs: number
  /** A new attempt does not reset it, so the age of the doubt counts from its start. */
  readonly unknownSinceMs: number | null
  /** The next attempt is the first with its key. */
  readonly unused: boolean
  /** Keys that were sent before the present one. */
  readonly formerKeys: readonly string[]
  /** The attempt whose call gave the result; null if the result came from a proof, or there is none. */
  readonly answeredAttempt: number | null
}

export interface StepRow extends Omit<NewStep, 'effect'> {
  readonly fence: bigint
  readonly effect?: EffectRow | undefined
  /** The hashes of the ids whose proofs have listed the call. */
  readonly extraHashes?: readonly number[] | undefined
}

/** An effect's first attempt is counted with its intent. One of a lost window may have been made at any time in it. */
export function newStepRow(given: NewStep, fence: bigint, nowMs: number): StepRow {
  const { effect: intent, lostWindow, ...step } = given
  if (intent === undefined) return { ...step, fence }
  const counts = { attempts: 1, keyGeneration: 0, looks: 0, unused: false, formerKeys: [], answeredAttempt: null }
  const unknownSinceMs = step.state === 'unknown' ? nowMs : null
  const request = step.state === 'done' || step.state === 'refused' ? 'null' : intent.request
  const instants = {
    firstAttemptAtMs: lostWindow?.fromMs ?? nowMs,
    lastAttemptAtMs: lostWindow?.toMs ?? nowMs,
    unknownSinceMs,
  }
  const effect = { ...intent, request, referenceHash: referenceHashOf(intent), ...counts, ...instants }
  return { ...step, fence, idHash: idHashOf(step), effect }
}

/** The step after its owner's change, or why it stays as it is. */
export function changedStepRow(
  step: StepRow,
  effect: EffectRow,
  change: EffectChange,
  nowMs: number,
): StepRow | 'decided' | 'expired' {
  const isOverProof =
    'overProofOf' in change &&
    change.overProofOf === effect.providerKey &&
    (effect.answeredAttempt === null || effect.answeredAttempt === change.attempt)
  if ((step.state === 'done' && !isOverProof) || step.state === 'refused') return 'decided'
  switch (change.to) {
    case 'attempt': {
      const firstAttemptAtMs = effect.unused ? nowMs : effect.firstAttemptAtMs
      if (change.keyAgeMaxMs !== null && !effect.unused && nowMs - firstAttemptAtMs > change.keyAgeMaxMs)
        return 'expired'
      const started = { unused: false, firstAttemptAtMs, lastAttemptAtMs: nowMs }
      const counted = { attempts: Math.max(effect.attempts, change.attempt), looks: 0 }
      // The doubt keeps its age, unless the last look ended it.
      const unknownSinceMs = effect.looks > 0 ? null : effect.unknownSinceMs
      return { ...step, state: 'intended', effect: { ...effect, ...started, ...counted, unknownSinceMs } }
    }
    case 'newKey': {
      const { providerKey } = change
      const keyGeneration = effect.keyGeneration + 1
      const fresh = { providerKey, keyGeneration, looks: 0, unused: true, unknownSinceMs: null }
      return { ...step, state: 'intended', effect: { ...effect, ...fresh, formerKeys: keysBefore(effect) } }
    }
    case 'looked':
      return { ...step, effect: { ...effect, ...evidenceOf(change), looks: change.looks } }
    case 'unknown':
      return {
        ...step,
        state: 'unknown',
        effect: { ...effect, ...evidenceOf(change), unknownSinceMs: effect.unknownSinceMs ?? nowMs },
      }
    case 'done':
    case 'refused': {
      const { to: state, result, resultVersion, attempt: answeredAttempt = null } = change
      const { evidence: _evidence, ...kept } = effect
      const answered = { ...kept, ...evidenceOf(change), request: 'null', answeredAttempt, unknownSinceMs: null }
      return { ...step, state, result, resultVersion, idHash: idHashOf(change), effect: answered }
    }
  }
}

/**
 * The step after `reopen` (../../contracts/store/effect/refused-work.ts). A key that stays keeps its age. After a restore the call is in doubt,
 * because the same redrive may have been lost.
 */
export function reopenedStepRow(step: StepRow, intent: EffectIntent, fence: bigint, lost?: LostWindow): StepRow {
  if (step.state !== 'refused' || step.effect === undefined) return step
  const { facts: _facts, ...effect } = step.effect
  const newKey = { keyGeneration: effect.keyGeneration + 1, unused: true, formerKeys: keysBefore(effect) }
  const open = { ...effect, ...intent, looks: LOOKS_PROVEN, ...(intent.providerKey !== effect.providerKey && newKey) }
  const hashed = { ...(lost ? withLostAttempt(open, lost) : open), referenceHash: referenceHashOf(intent) }
  return { ...step, state: 'intended', result: null, resultVersion: 1, idHash: null, fence, effect: hashed }
}

/** The step after the write `setCall`. */
export function changedCallRow(step: StepRow, fields: CallChanges, nowMs: number): StepRow {
  const { effect } = step
  if (effect === undefined) return step
  const { state = step.state, result = step.result, resultVersion = step.resultVersion, ...rest } = fields
  const { idHash = step.idHash, extraHashes = step.extraHashes, ...call } = rest
  const formerKeys =
    (call.providerKey ?? effect.providerKey) === effect.providerKey ? effect.formerKeys : keysBefore(effect)
  const inDoubtSinceMs = state === 'unknown' ? (effect.unknownSinceMs ?? nowMs) : null
  const unknownSinceMs = fields.state === undefined ? effect.unknownSinceMs : inDoubtSinceMs
  return {
    ...step,
    state,
    result,
    resultVersion,
    idHash,
    extraHashes,
    effect: { ...effect, ...call, formerKeys, unknownSinceMs },
  }
}

/** The memo of the write `addSignal`. */
export function signalRow({ name, result, resultVersion }: WriteOf<'addSignal'>, fence: bigint): StepRow {
  return { name, result, resultVersion, fence, position: END_POSITION, type: 'memo', state: 'done', verdict: 'signal' }
}

export function stepViewOf(row: StepRow): StepView {
  const { effect, idHash = null, extraHashes = [], ...step } = row
  return { ...step, effect: effect && { ...effect, evidence: effect.evidence ?? null, idHash, extraHashes } }
}

export function stepRecordOf(row: StepRow, nowMs: number): StepRecord {
  const { effect, verdict, idHash: _idHash, extraHashes: _extraHashes, ...plain } = row
  const step = verdict === undefined ? plain : { ...plain, verdict }
  if (effect === undefined) return step
  const { formerKeys: _formerKeys, answeredAttempt: _answeredAttempt, referenceHash: _hash, ...known } = effect
  const { firstAttemptAtMs, lastAttemptAtMs, unknownSinceMs, unused, ...visible } = known
  const ages = {
    firstAttemptAgeMs: unused ? 0 : nowMs - firstAttemptAtMs,
    lastAttemptAgeMs: nowMs - lastAttemptAtMs,
    unknownAgeMs: step.state === 'unknown' && unknownSinceMs !== null ? nowMs - unknownSinceMs : null,
  }
  return { ...step, effect: { ...visible, ...ages, ...(verdict === 'settled' && { mayStay: true }) } }
}

/** The calls without a known result. An intent counts only if the operation has no owner. */
export function unknownEffectsOf(steps: readonly StepRow[], isHeld: boolean, nowMs: number): UnknownEffect[] {
  return steps.flatMap(({ name, state, effect }) => {
    if (effect === undefined || !isInDoubt(state, effect.looks) || (isHeld && state !== 'unknown')) return []
    return [{ name, ageMs: nowMs - (effect.unknownSinceMs ?? effect.lastAttemptAtMs), providerKey: effect.providerKey }]
  })
}

function withLostAttempt(effect: EffectRow, { fromMs, toMs }: LostWindow): EffectRow {
  const firstAttemptAtMs = effect.unused ? fromMs : Math.min(effect.firstAttemptAtMs, fromMs)
  return {
    ...effect,
    looks: 0,
    unused: false,
    firstAttemptAtMs,
    lastAttemptAtMs: Math.max(effect.lastAttemptAtMs, toMs),
  }
}

function evidenceOf({ evidence }: Pick<EffectRow, 'evidence'>): Pick<EffectRow, 'evidence'> {
  return evidence === undefined ? {} : { evidence }
}

/** The keys that were sent so far: one without an attempt was not. */
function keysBefore({ formerKeys, providerKey, unused }: EffectRow): readonly string[] {
  return unused ? formerKeys : [...formerKeys, providerKey]
}
