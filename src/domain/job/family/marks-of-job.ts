/**
 * Reads the marks of another job. It goes through a view, because that job may be encrypted with other keys.
 *
 * @module
 */

import type { Changing } from '../../../contracts/store/job/job-changes.ts'
import type { JobQuery, JobView } from '../../../contracts/store/job/job-view.ts'
import { REJECTION_STEP } from '../../../contracts/store/job/step-formats.ts'
import { OnceError } from '../../../shared/errors.ts'
import { BELOW_MARK, FINAL_MARK, PASSED_MARK } from '../../stored/marks.ts'

export function queryOfMarks(id: string): JobQuery {
  const steps = [FINAL_MARK, PASSED_MARK, BELOW_MARK, REJECTION_STEP]
  return { doing: 'looking for final steps', id, steps, ignoresOwner: true }
}

/** Also returns a job that has expired. */
export async function jobWithMarks(jobs: Changing, id: string): Promise<JobView | undefined> {
  return unlessBusy(await jobs.change(queryOfMarks(id), (view) => ({ answer: view.jobs[0] })))
}

/** @throws {OnceError} OPERATION_IN_PROGRESS */
export function unlessBusy<Answer>(answer: Answer | 'busy'): Answer {
  if (answer !== 'busy') return answer
  throw new OnceError('OPERATION_IN_PROGRESS', 'Another transaction has locked a parent or a child job')
}
