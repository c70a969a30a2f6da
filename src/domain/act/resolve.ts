/**
 * Resolve: a person gives an unfinished operation without an owner its outcome. ./proof.ts does that for a single call.
 *
 * @module
 */

import type { VersionedAct } from '../../contracts/store/admin-act.ts'
import { type Changing, type Decision, type Outcome, type Write } from '../../contracts/store/job/job-changes.ts'
import type { JobView } from '../../contracts/store/job/job-view.ts'
import { REJECTION_STEP } from '../../contracts/store/job/step-formats.ts'
import { isOpenCall } from '../stored/call-doubt.ts'
import { hasOutcome, isRejecting, liveJob } from './job-facts.ts'
import { audited, perform } from './perform.ts'

/**
 * - `resolved`: the result was stored. The operation continues, unless it is parked.
 * - `decided`: there already was a result, and it stays.
 * - `unaccounted`: the call took effect, but the operation has another result. Nothing was changed; see `unaccounted`.
 * - `notFound`: there is no such effect or operation.
 * - `busy`: a process is working on it; nothing was changed.
 * - `openCall`: the operation has a call without a result; nothing was changed. Name it, or set `wholeOperation`.
 * - `ambiguous`: several effects have this provider key; nothing was changed. Name the operation and the effect.
 */
export type ResolveAnswer = 'resolved' | 'decided' | 'unaccounted' | 'notFound' | 'busy' | 'openCall' | 'ambiguous'

export interface OperationResolving extends VersionedAct {
  /** Also if the operation has an open call. */
  readonly despiteCalls: boolean
  /** Without the possibility to undo it. */
  readonly final: boolean
}

/** @param outcome - Has a new token. */
export function resolveJob(
  jobs: Changing,
  { id, ...outcome }: Outcome & { readonly id: string },
  act: OperationResolving,
): Promise<ResolveAnswer> {
  const query = { doing: 'resolving an operation', id, steps: [REJECTION_STEP], withCalls: true }
  return perform(jobs, query, (view) => decideResolve(liveJob(view), outcome, act), { ifVersion: act.ifVersion })
}

function decideResolve(job: JobView | undefined, outcome: Outcome, act: OperationResolving): Decision<ResolveAnswer> {
  if (job === undefined) return { answer: 'notFound' }
  if (hasOutcome(job)) return { answer: 'decided' }
  if (outcome.state === 'succeeded' && isRejecting(job)) return { answer: 'decided' }
  const { isHeld, claims, failures } = job.owner
  if (isHeld) return { answer: 'busy' }
  if (!act.despiteCalls && job.steps.some(isOpenCall)) return { answer: 'openCall' }
  const notApplied = outcome.notApplied === true
  const writes: Write[] = [
    { do: 'finish', outcome, unjudged: 'resolved', isProvisional: !act.final },
    { do: 'log', event: 'resolved', detail: notApplied ? 'notApplied' : outcome.state },
    // Without an undo, no purge would remove the requests.
    act.final ? { do: 'forgetRequests' } : { do: 'remember', act: 'operation.resolve' },
  ]
  const detail = { outcome: outcome.state, notApplied, operation: job.state, claims, failures }
  return {
    answer: 'resolved',
    jobs: [{ id: job.id, writes }],
    audit: audited(act, 'operation.resolve', job.id, detail),
  }
}
