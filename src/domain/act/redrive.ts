/**
 * Redrive: an unfinished operation without an owner gets a fresh budget of claims and failures. (SC54)
 *
 * @module
 */

import type { PartAct, VersionedAct } from '../../contracts/store/admin-act.ts'
import { type Changing, type Decision, type Write } from '../../contracts/store/job/job-changes.ts'
import type { JobView } from '../../contracts/store/job/job-view.ts'
import { asDetail, DUE_NOW, FRESH_BUDGET, hasOutcome, liveJob } from './job-facts.ts'
import { audited, overrideOf, perform } from './perform.ts'

/**
 * - `redriven`: a job is due. A request or `once.run` is no longer parked, and continues when its caller retries.
 * - `needsRetry`: a request or `once.run` that is not parked. Only its caller's retry continues it.
 * - `busy`: a process is working on it, or it is in `op.waitFor` or `op.sleep`.
 * - `alreadyDue`: the job only waits for a worker.
 * - `needsOverride`: its call would charge a `facts.reference` that another operation has paid.
 */
export type RedriveAnswer = 'redriven' | 'notFound' | 'busy' | 'needsRetry' | 'alreadyDue' | 'needsOverride'

export function redriveJob(jobs: Changing, id: string, act: VersionedAct, dryRun = false): Promise<RedriveAnswer> {
  const query = { doing: 'redriving an operation', id }
  return perform(jobs, query, (view) => decideRedrive(liveJob(view), act), { ifVersion: act.ifVersion, dryRun })
}

function decideRedrive(job: JobView | undefined, act: VersionedAct): Decision<RedriveAnswer> {
  if (job === undefined || hasOutcome(job)) return { answer: 'notFound' }
  const { id, state } = job
  const { isHeld, isDue, claims, failures } = job.owner
  if (isHeld) return { answer: 'busy' }
  if (job.kind === null && state !== 'parked') return { answer: 'needsRetry' }
  if (state === 'processing' && isDue && claims + failures === 0) return { answer: 'alreadyDue' }
  // The reason stays, because it may name a refused call that the next attempt has to send again.
  const writes: Write[] = [
    { do: 'set', fields: FRESH_BUDGET },
    DUE_NOW,
    { do: 'log', event: 'redriven', detail: asDetail(act.reason) },
    { do: 'remember', act: 'operation.redrive' },
  ]
  const audit = audited(act, 'operation.redrive', id, { operation: state, claims, failures, ...overrideOf(act) })
  return { answer: 'redriven', jobs: [{ id, writes }], audit }
}

/** The operation may continue with its stored calls, although the code now has other requests for them. */
export function acceptChangedCalls(
  jobs: Changing,
  id: string,
  act: PartAct,
): Promise<'accepted' | 'notFound' | 'busy'> {
  const decide = (job: JobView | undefined): Decision<'accepted' | 'notFound'> => {
    if (job === undefined || hasOutcome(job)) return { answer: 'notFound' }
    const audit = audited(act, 'operation.acceptChanged', id)
    return { answer: 'accepted', jobs: [{ id, writes: [{ do: 'acceptChanged' }] }], audit }
  }
  const query = { doing: 'accepting changed requests', id, ignoresOwner: true }
  return perform(jobs, query, (view) => decide(liveJob(view)), { ifVersion: act.seen?.version })
}
