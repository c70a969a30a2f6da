/**
 * Cancel: an unfinished operation must end as rejected, after its compensation.
 *
 * A cancel negates the operation's version, and only `voidCancel` changes it back. Workers and callers take only versions that they know, so one
 * that cannot compensate never continues the operation.
 *
 * @module
 */

import type { VersionedAct } from '../../contracts/store/admin-act.ts'
import {
  type Changing,
  type Decision,
  type Outcome,
  type RowWrite,
  type Write,
} from '../../contracts/store/job/job-changes.ts'
import type { JobView, StepView, View } from '../../contracts/store/job/job-view.ts'
import { REJECTION_POSITION } from '../../contracts/store/job/step-formats.ts'
import { isInDoubt } from '../stored/call-doubt.ts'
import { isCancelled } from '../stored/cancel-flag.ts'
import { hasMark, PASSED_MARK } from '../stored/marks.ts'
import { DUE_NOW, FRESH_BUDGET, hasOutcome, liveJob, mayCompensate } from './job-facts.ts'
import { audited, perform, performSettled } from './perform.ts'
import { closed } from './refused-job.ts'

export interface Cancel {
  readonly id: string
  /** Also the unfinished runs that `latest` has stored for the key with this id. */
  readonly withRuns: boolean
  /** An operation without a kind is `notFound`. */
  readonly onlyJobs?: boolean | undefined
  /** For an operation that ends at once. Every changed operation gets its `token`. */
  readonly outcome: Outcome
  /** If set, each change is audited. */
  readonly act?: VersionedAct | undefined
  /** Only answers. */
  readonly dryRun?: boolean | undefined
  /** Makes the handler's keyed calls in doubt `unknown`, so that they are not repeated. Also if the operation is cancelled already. */
  readonly withholds?: boolean | undefined
  /** As in `Registry`. It reaches the jobs that were started before their kind had `whenCancelled`. */
  readonly compensatingEarly?: ReadonlyMap<string, number> | undefined
}

/**
 * - `cancelled`: it is rejected with `{ code: 'CANCELLED' }`, by this call or an earlier one. An operation that was
 *   compensating already keeps its own rejection.
 * - `cancelling`: it takes no new step. A worker compensates, and then stores the rejection. If a step with `final` turns out
 *   to have taken effect, the cancel is void, and the operation goes on.
 * - `needsRetry`: the same, but it has no worker. The next retry of its caller compensates, or the job of `once.admin.finish`.
 * - `decided`: too late, it has another outcome, or has passed a step with `final`.
 * - `notFound`: there is no such operation. A later start with its key runs.
 * - `busy`: an open transaction holds it. Nothing was changed; try again.
 */
export type CancelAnswer = 'cancelled' | 'cancelling' | 'needsRetry' | 'decided' | 'notFound' | 'busy'

/** The first of these that any run has is the answer for all. */
const BY_RANK = ['busy', 'cancelling', 'needsRetry', 'cancelled', 'decided'] as const

const LOG: RowWrite = { do: 'log', event: 'cancelled', detail: null }

export async function cancelJob<Tx>(jobs: Changing<Tx>, cancel: Cancel, tx?: Tx): Promise<CancelAnswer> {
  const { id, withRuns, withholds = false, act, dryRun } = cancel
  const asked = { steps: [PASSED_MARK], withCalls: withholds, ignoresOwner: !withholds }
  const query = { doing: 'cancelling an operation', id, withRuns, ...asked }
  const how = { ifVersion: act?.ifVersion, dryRun, tx }
  const found = await performSettled(jobs, query, (view) => decideForRuns(view, cancel), how)
  if (found === 'busy') return found
  const answers = [...found.answers]
  const forRerun = { ...cancel, withRuns: false, act: act && { ...act, ifVersion: undefined } }
  for (const rerun of found.reruns) answers.push(await cancelJob(jobs, { ...forRerun, id: rerun }, tx))
  return BY_RANK.find((answer) => answers.includes(answer)) ?? 'notFound'
}

/** The cancel of a refused job reaches the run that a redrive has started for it. */
function decideForRuns({ jobs }: View, cancel: Cancel): Decision<{ answers: CancelAnswer[]; reruns: string[] }> {
  const named = jobs.filter(({ kind }) => kind !== null || cancel.onlyJobs !== true)
  const decisions = named.filter(({ rerun }) => rerun === null).map((job) => decideCancel(job, cancel))
  return {
    answer: { answers: decisions.map(({ answer }) => answer), reruns: named.flatMap(({ rerun }) => rerun ?? []) },
    jobs: decisions.flatMap((decision) => decision.jobs ?? []),
    audit: decisions.flatMap((decision) => decision.audit ?? []),
  }
}

function decideCancel(job: JobView, cancel: Cancel): Decision<CancelAnswer> {
  const { outcome, act, withholds, dryRun, compensatingEarly } = cancel
  const { id, state } = job
  if (job.isExpired && job.refused === null) return { answer: 'notFound' }
  if (hasOutcome(job)) {
    const answer = isCancelled(job) && state === 'rejected' && !job.isProvisional ? 'cancelled' : 'decided'
    return job.refused === null ? { answer } : { answer, ...closed(job, act) }
  }
  if (hasMark(job.steps, PASSED_MARK)) return { answer: 'decided' }
  const cancelEntry = audited(act, 'operation.cancel', id, { operation: state })
  const isOfEarlyKind = compensatingEarly?.get(job.kind ?? '') === job.version
  if (!isCancelled(job) && !mayCompensate(job) && !isOfEarlyKind) {
    return { answer: 'cancelled', jobs: [{ id, writes: endAtOnce(outcome) }], audit: cancelEntry }
  }
  // A repeated cancel revokes no lease, and the owner has read its steps.
  if (withholds === true && dryRun !== true && isCancelled(job) && job.owner.isHeld) return { answer: 'busy' }
  const calls = withholds === true ? job.steps.filter(isKeyedCallInDoubt) : []
  const writes = calls.map(({ name }): Write => ({ do: 'setCall', name, fields: { state: 'unknown' } }))
  const audit = calls.flatMap(({ name }) => audited(act, 'effect.withhold', `${id}/${name}`))
  const answer = job.kind === null ? 'needsRetry' : 'cancelling'
  if (isCancelled(job)) return writes.length === 0 ? { answer } : { answer, jobs: [{ id, writes }], audit }
  return { answer, jobs: [{ id, writes: [...compensateFirst(outcome), ...writes] }], audit: [...cancelEntry, ...audit] }
}

/** For the owner of an operation that has passed a final step. No later cancel of this release sets the flag again. */
export function voidCancel(jobs: Changing, id: string): Promise<'void' | 'busy'> {
  return perform(jobs, { doing: 'taking a cancel back', id, ignoresOwner: true }, (view) => {
    const job = liveJob(view)
    if (job === undefined || hasOutcome(job) || !isCancelled(job)) return { answer: 'void' }
    return { answer: 'void', jobs: [{ id, writes: [{ do: 'markCancelled' }] }] }
  })
}

/** The cancel of a job that cannot have a compensation. A cancelled parent applies it to its waiting children at once, without `decideCancel`. */
export function endAtOnce(outcome: Outcome): RowWrite[] {
  return [{ do: 'markCancelled' }, { do: 'finish', outcome, unjudged: 'cancelled' }, LOG]
}

/** The cancel of any other job. The new token revokes the lease. */
export function compensateFirst({ token }: Outcome): Write[] {
  return [{ do: 'markCancelled' }, { do: 'set', fields: { token, reason: null, ...FRESH_BUDGET } }, DUE_NOW, LOG]
}

function isKeyedCallInDoubt({ position, state, effect }: StepView): boolean {
  const isOfHandler = position < REJECTION_POSITION
  return isOfHandler && effect?.delivery === 'keyed' && state === 'intended' && isInDoubt(state, effect.looks)
}
