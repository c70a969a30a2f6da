/**
 * Call doubt: what the stored step of a call says about its effect.
 *
 * @module
 */

import type { StepRecord } from '../../contracts/store/job/job-store.ts'
import { ENCRYPTED, GIVEN_UP_VERSION, LOOKS_PROVEN, NO_RESULT } from '../../contracts/store/job/step-formats.ts'
import { type StepState } from '../../contracts/store/job/step-state.ts'

/** Whether the last call of an effect may have been applied although no answer is stored. */
export function isInDoubt(state: StepState, looks = 0): boolean {
  return state === 'unknown' || (state === 'intended' && looks < LOOKS_PROVEN)
}

/** Whether the step is a call that waits for a proof. */
export function isOpenCall(
  step: Pick<StepRecord, 'state' | 'resultVersion'> & { readonly effect?: { readonly looks: number } | undefined },
): boolean {
  if (step.effect === undefined) return false
  return isInDoubt(step.state, step.effect.looks) || (step.state === 'done' && step.resultVersion === NO_RESULT)
}

/** Whether its owner has ended the call without an answer of the provider. Unless `looks` is LOOKS_PROVEN, it may have taken effect. */
export function isGivenUpCall({ state, resultVersion }: Pick<StepRecord, 'state' | 'resultVersion'>): boolean {
  return state === 'refused' && (resultVersion === GIVEN_UP_VERSION || resultVersion === GIVEN_UP_VERSION + ENCRYPTED)
}

/** Also a call that did nothing before its operation was cancelled. A provider's refusal follows an attempt, which resets `looks`. */
export function endedWithoutAnswer(step: StepRecord): boolean {
  return isGivenUpCall(step) || (step.state === 'refused' && step.effect?.looks === LOOKS_PROVEN)
}

/** The evidence with which release 0.6.0 stored a returned refusal as the result of a step that is `done`. */
const REFUSED_RESULT = '{"isRefused":true}'

export function isRefusedResult(effect: { readonly evidence?: string | null | undefined } | undefined): boolean {
  return effect?.evidence === REFUSED_RESULT
}
