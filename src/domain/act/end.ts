/**
 * End: a job gets an outcome because a newer one takes its place, even if it has an owner. Its committed steps stay. (SC52)
 *
 * @module
 */

import { type Changing, type Decision, type Outcome, type Write } from '../../contracts/store/job/job-changes.ts'
import type { JobView } from '../../contracts/store/job/job-view.ts'
import { REJECTION_STEP } from '../../contracts/store/job/step-formats.ts'
import { isInDoubt } from '../stored/call-doubt.ts'
import { FINAL_MARK, hasMark, PASSED_MARK } from '../stored/marks.ts'
import { compensateFirst } from './cancel.ts'
import { asDetail, hasOutcome, isRejecting, liveJob, mayCompensate } from './job-facts.ts'
import { performSettled } from './perform.ts'

export interface End {
  readonly id: string
  readonly outcome: Outcome
  /** The name of its replacement, for the history. */
  readonly by: string
  /** A job that may have a compensation is cancelled instead, and gets `replacedBy`. */
  readonly replays?: boolean | undefined
  /** If set, a job with another token is kept: it was claimed after it was read. */
  readonly ifToken?: string | undefined
  /** A parked job is kept. */
  readonly keepsParked?: boolean | undefined
}

/**
 * - `ended`: it has this outcome now, or is cancelled. Its owner, if it had one, is fenced.
 * - `kept`: one of its effects or final steps may have happened, or it is cancelled, compensating or locked: it goes on, or waits for a person (I11).
 * - `decided`: it had its outcome already.
 * - `missing`: there is no such operation.
 */
export type EndAnswer = 'ended' | 'kept' | 'decided' | 'missing'

export async function endJob<Tx>(jobs: Changing<Tx>, end: End, tx?: Tx): Promise<EndAnswer> {
  const query = { doing: 'ending a job', id: end.id, steps: [REJECTION_STEP, FINAL_MARK, PASSED_MARK], withCalls: true }
  const answer = await performSettled(jobs, query, (view) => decideEnd(liveJob(view), end), { tx })
  return answer === 'busy' ? 'kept' : answer
}

function decideEnd(job: JobView | undefined, end: End): Decision<EndAnswer> {
  const { id, outcome, by, ifToken = job?.owner.token } = end
  if (job === undefined) return { answer: 'missing' }
  if (hasOutcome(job)) return { answer: 'decided' }
  const hasDoubt = job.steps.some(({ state, effect }) => isInDoubt(state, effect?.looks))
  const staysParked = job.state === 'parked' && end.keepsParked === true
  if (isRejecting(job) || hasDoubt || staysParked || ifToken !== job.owner.token) return { answer: 'kept' }
  // Only a replay can show that a final step which has begun was not applied.
  if (hasMark(job.steps, end.replays === true ? PASSED_MARK : FINAL_MARK)) return { answer: 'kept' }
  const writes: Write[] =
    end.replays === true && mayCompensate(job)
      ? [...compensateFirst(outcome), { do: 'set', fields: { replacedBy: by } }]
      : [{ do: 'finish', outcome, unjudged: 'replaced' }]
  return {
    answer: 'ended',
    jobs: [{ id, writes: [...writes, { do: 'log', event: 'replaced', detail: asDetail(by) }] }],
  }
}
