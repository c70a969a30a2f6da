/**
 * Refused job: a person runs a job of that list again, or closes it. Its outcome stays.
 *
 * @module
 */

import type { Act, VersionedAct } from '../../contracts/store/admin-act.ts'
import { type Changes, type Changing, type Decision, type Write } from '../../contracts/store/job/job-changes.ts'
import type { JobView, View } from '../../contracts/store/job/job-view.ts'
import { asDetail } from './job-facts.ts'
import { audited, overrideOf, perform } from './perform.ts'

/** `halfDone`: a new run would repeat a step. `outdated`: its key has a newer run. */
export type RerunAnswer = 'redriven' | 'erased' | 'halfDone' | 'outdated' | 'notFound' | 'busy'

export function rerunJob(
  jobs: Changing,
  id: string,
  runId: string,
  act: VersionedAct,
  dryRun = false,
): Promise<RerunAnswer> {
  const query = { doing: 'redriving an operation', id, withListed: true }
  return perform(jobs, query, (view) => decideRerun(view, runId, act), { ifVersion: act.ifVersion, dryRun })
}

function decideRerun({ jobs: [job], listed }: View, runId: string, act: Act): Decision<RerunAnswer> {
  if (job === undefined || job.refused === null) return { answer: 'notFound' }
  const { state, hasPayload, hasNewerRun, keyId } = job.refused
  if (!hasPayload) return { answer: 'erased' }
  // A webhook may have proven since that the refused call took effect.
  if (state === 'half-done' || listed.some(({ accountedAtMs }) => accountedAtMs === null)) return { answer: 'halfDone' }
  if (hasNewerRun) return { answer: 'outdated' }
  const writes: Write[] = [{ do: 'startRun', runId, keyId, reason: asDetail(act.reason) }]
  const audit = audited(act, 'operation.rerun', job.id, { run: runId, ...overrideOf(act) })
  return { answer: 'redriven', jobs: [{ id: job.id, writes }], audit }
}

export function closeRefusedJob(jobs: Changing, id: string, act: Act): Promise<'accounted' | 'notFound' | 'busy'> {
  return perform<'accounted' | 'notFound', unknown>(jobs, { doing: 'closing a refused job', id }, ({ jobs: [job] }) =>
    job === undefined || job.refused === null ? { answer: 'notFound' } : { answer: 'accounted', ...closed(job, act) },
  )
}

export function closed({ id }: JobView, act: Act | undefined): Changes {
  return { jobs: [{ id, writes: [{ do: 'unlistRefused' }] }], audit: audited(act, 'operation.close', id) }
}
