/**
 * Hand over: an operator gives an operation that its caller has left to the workers. Fingerprint, version, fence and steps stay.
 *
 * @module
 */

import type { VersionedAct } from '../../contracts/store/admin-act.ts'
import { type Changing, type Decision, type Write } from '../../contracts/store/job/job-changes.ts'
import type { JobView } from '../../contracts/store/job/job-view.ts'
import { DUE_NOW, FRESH_BUDGET, hasOutcome, liveJob } from './job-facts.ts'
import { audited, perform } from './perform.ts'

export interface HandOver {
  readonly id: string
  /** The token that `find` returned. */
  readonly token: string
  readonly kind: string
  readonly payload: string
}

/** `busy`: the operation has an owner, another token or an outcome. */
export function handOverJob(jobs: Changing, given: HandOver, act: VersionedAct): Promise<'queued' | 'busy'> {
  const query = { doing: 'giving an operation to a job', id: given.id }
  return perform(jobs, query, (view) => decideHandOver(liveJob(view), given, act), { ifVersion: act.ifVersion })
}

function decideHandOver(job: JobView | undefined, given: HandOver, act: VersionedAct): Decision<'queued' | 'busy'> {
  const { id, token, kind, payload } = given
  if (job?.owner.token !== token || hasOutcome(job) || job.owner.isHeld) return { answer: 'busy' }
  const writes: Write[] = [
    { do: 'set', fields: { kind, payload, reason: null, ...FRESH_BUDGET } },
    DUE_NOW,
    { do: 'log', event: 'redriven', detail: kind },
    { do: 'remember', act: 'operation.finish' },
  ]
  const audit = audited(act, 'operation.finish', id, { kind, formerKind: job.kind, operation: job.state })
  return { answer: 'queued', jobs: [{ id, writes }], audit }
}
