/**
 * Judge: from the effects and answers of one trial to the cause of its failure.
 *
 * @module
 */

import { accepts } from '../drill/run/success.ts'
import { isCut, type Played } from './faults.ts'
import { isBusy } from './retry-policy.ts'
import { type Attempt } from './send.ts'

export type Cause =
  | 'no-key'
  | 'race'
  | 'key-after-effect'
  | 'key-after-answer'
  | 'key-before-effect'
  | 'answer-before-effect'
  | 'half-done'
  | 'left-unfinished'
  | 'error-final'
  | 'repeat-refused'
  | 'key-blocked'
  | 'error-kept'
  | 'repeat-fails'
  | 'no-answer'
  | 'other-ran'
  | 'other-ignored'
  | 'other-answer'
  | 'died'

export interface Evidence extends Played {
  /** For each count, its change divided by that of one request. */
  readonly effects: readonly number[]
  /** The answer at which the client gave up, if it did. */
  readonly unresolved: Attempt | undefined
  /** The request met an error of the service that the probe had not caused. */
  readonly failedAlone: boolean
  /** The member of the answer that is not the same in every success. */
  readonly differing: string | undefined
  /** The only request was the one whose connection was cut. */
  readonly endedAtCut: boolean
  /** An earlier test has shown that even a plain repeat runs again. */
  readonly repeatsRun: boolean
}

/** Undefined if the trial passed. */
export function causeOf(evidence: Evidence): Cause | undefined {
  const { effects, unresolved, other, differing, refusal } = evidence
  if (other?.ran === true) return 'other-ran'
  if (effects.some((effect) => effect > 1)) return duplicateCause(evidence)
  if (unresolved?.status === 'refused') return 'died'
  if (unresolved?.status === 'timeout') return 'no-answer'
  const isWhole = effects.every((effect) => effect === 1)
  if (unresolved !== undefined) return blockCause(unresolved, isWhole)
  if (refusal !== undefined && evidence.endedAtCut) return 'error-final'
  if (!isWhole) return lossCause(evidence)
  if (refusal !== undefined) return 'repeat-refused'
  if (other !== undefined) return accepts(Number(other.answer.status), other.answer.text) ? 'other-ignored' : undefined
  return differing === undefined ? undefined : 'other-answer'
}

function duplicateCause(evidence: Evidence): Cause {
  const { fault, repeatsRun } = evidence
  if (repeatsRun) return 'no-key'
  if (evidence.failedAlone) return 'key-after-effect'
  if (fault === 'race') return 'race'
  if (fault === 'hung-up') return 'key-after-answer'
  return isCut(evidence) ? 'key-after-effect' : 'no-key'
}

function blockCause(last: Attempt, isWhole: boolean): Cause {
  if (!isError(last)) return 'key-blocked'
  if (isWhole) return 'repeat-fails'
  return isBusy(last) ? 'key-blocked' : 'error-kept'
}

function lossCause({ effects, acknowledged, fault }: Evidence): Cause {
  if (acknowledged === true) return 'answer-before-effect'
  if (fault === 'cut-later') return 'left-unfinished'
  return effects.some((effect) => effect > 0) ? 'half-done' : 'key-before-effect'
}

const isError = ({ status, retryAfterMs }: Attempt): boolean =>
  retryAfterMs === undefined && (typeof status !== 'number' || status >= 500)
