/**
 * Applied calls check: "not applied" for a whole operation tells its callers that a new key is safe, and runs no compensation. Pure.
 * (I11)
 *
 * @module
 */

import type { JobRecord, StepRecord } from '../../contracts/store/job/job-store.ts'
import { mustNotStay } from '../../domain/job/owner/left-steps.ts'
import { isCompensating } from '../../domain/job/step/rejection-row.ts'
import { isCancelled } from '../../domain/stored/cancel-flag.ts'
import { hasMark, PASSED_MARK } from '../../domain/stored/marks.ts'
import { shellWord } from '../../shared/shell-word.ts'
import type { Objection } from './call-evidence.ts'

export function objectionsOfAppliedCalls(job: JobRecord, steps: readonly StepRecord[]): Objection[] {
  if (hasMark(steps, PASSED_MARK)) {
    const message =
      'The operation has passed a final step, which "not applied" denies. Use `redrive` or --found instead.'
    return [{ code: 'contradicted', message }]
  }
  const names = steps.filter((step) => step.state === 'done' && mustNotStay(step)).map(({ name }) => shellWord(name))
  if (names.length === 0) return []
  const advice =
    isCancelled(job) || isCompensating(steps)
      ? 'Its compensation is not finished. Fix the cause, and use `redrive` instead.'
      : 'Use `cancel` instead, which runs its compensation and lists the calls that stay.'
  const message = `The operation has calls that took effect: ${names.join(', ')}. "Not applied" undoes none of them. ${advice}`
  return [{ code: 'contradicted', message }]
}
