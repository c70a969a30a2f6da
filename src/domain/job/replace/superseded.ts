/**
 * Superseded: a job that ends because a newer one is to be done instead of it. (SC52)
 *
 * A process can crash between a step and its `op.onRejected`, so only a replay of the handler proves that a job with steps has no
 * compensation. A cancel causes that replay.
 *
 * @module
 */

import type { JobRecord, JobStore, StepRecord } from '../../../contracts/store/job/job-store.ts'
import { cancelJob } from '../../act/cancel.ts'
import { type EndAnswer, endJob } from '../../act/end.ts'
import { Ending } from '../../operation/work-result.ts'
import { isInDoubt, isRefusedResult } from '../../stored/call-doubt.ts'
import { isCancelled } from '../../stored/cancel-flag.ts'
import { hasMark, PASSED_MARK } from '../../stored/marks.ts'
import { isAccepted } from '../cancel/cancel.ts'
import type { LeaseSettings } from '../options.ts'
import { outcomeOfCancelledJob, storedOutcome } from '../step/cancelled-outcome.ts'
import { isCompensating, Rejection } from '../step/rejection-row.ts'

export type OfKind = Pick<LeaseSettings, 'whenReplaced' | 'retentionMs'>

export interface Superseded {
  readonly job: JobRecord
  readonly steps: readonly StepRecord[]
}

export interface Replacement<Tx> {
  /** The name of the newer job. */
  readonly by: string
  /** The older job may finish after a call, because the newer one waits for it. A cancel would leave that call to a person. */
  readonly mayFinish: boolean
  /** A job that was claimed after it was read is kept. */
  readonly ifToken?: string | undefined
  readonly tx?: Tx
}

/**
 * - `keep`: it goes on, and succeeds or compensates by itself.
 * - `cancel`: it compensates, and ends with CANCELLED.
 * - `replay`: the same if it has a compensation. Otherwise it ends with REPLACED.
 * - `end`: it ends at once with REPLACED.
 */
type Fate = 'keep' | 'cancel' | 'replay' | 'end'

function fateOf(superseded: Superseded, { whenReplaced }: OfKind, mayFinish: boolean): Fate {
  const { job, steps } = superseded
  if (isCancelled(job) || isCompensating(steps) || hasMark(steps, PASSED_MARK)) return 'keep'
  const hasDoubt = steps.some(({ state, effect }) => isInDoubt(state, effect?.looks))
  if (whenReplaced === 'end') return hasDoubt ? 'keep' : 'end'
  if (whenReplaced === 'cancel' || job.run?.compensates === true) return 'cancel'
  if (!hasDoubt && !hasDoneCall(superseded)) return 'replay'
  if (job.state === 'parked') return 'cancel'
  return hasDoneCall(superseded) && !mayFinish ? 'cancel' : 'keep'
}

export async function endSuperseded<Tx>(
  jobs: JobStore<Tx>,
  ofKind: OfKind,
  superseded: Superseded,
  { by, mayFinish, ifToken, tx }: Replacement<Tx>,
): Promise<EndAnswer> {
  const { id } = superseded.job
  const fate = fateOf(superseded, ofKind, mayFinish)
  if (fate === 'keep') return 'kept'
  if (fate === 'cancel') return await cancelSuperseded(jobs, ofKind, id, tx)
  const outcome = storedOutcome(replacedEnding(by), ofKind.retentionMs)
  return await endJob(jobs, { id, outcome, by, replays: fate === 'replay', ifToken }, tx)
}

/** A job that cannot be cancelled goes on. */
export async function cancelSuperseded<Tx>(
  jobs: JobStore<Tx>,
  { retentionMs }: OfKind,
  id: string,
  tx?: Tx,
): Promise<EndAnswer> {
  const outcome = outcomeOfCancelledJob(retentionMs)
  const answer = await cancelJob(jobs, { id, withRuns: false, outcome }, tx)
  if (isAccepted(answer)) return 'ended'
  return answer === 'busy' ? 'kept' : 'decided'
}

/** The outcome of a cancelled job after its replay. Only a compensation turns that ending into a `Rejection`. */
export function afterReplay(job: JobRecord | undefined, ending: Ending): Ending {
  const by = job?.run?.replacedBy
  return by === undefined || ending instanceof Rejection ? ending : replacedEnding(by)
}

function replacedEnding(by: string): Ending {
  return new Ending('rejected', { code: 'REPLACED', by })
}

function hasDoneCall({ steps }: Superseded): boolean {
  return steps.some(
    ({ state, effect }) =>
      state === 'done' && effect !== undefined && effect.delivery !== 'at-least-once' && !isRefusedResult(effect),
  )
}
