/**
 * `kind.status`: the newest run of a key, as an application may show it to its customer.
 *
 * @module
 */

import type { JobRecord } from '../../../contracts/store/job/job-store.ts'
import type { JobView } from '../../../contracts/store/job/job-view.ts'
import { isAboutToPark } from '../../../contracts/store/job/park.ts'
import { OnceError } from '../../../shared/errors.ts'
import { hasOutcome, isOfDefinedKind } from '../../act/job-facts.ts'
import { perform } from '../../act/perform.ts'
import type { Engine } from '../../operation/engine.ts'
import { identify } from '../../operation/identity.ts'
import { isCancelled } from '../../stored/cancel-flag.ts'
import { refuseNesting } from '../../transaction/current-work.ts'
import { idsOfLatestRuns } from '../family/newest-runs.ts'
import type { JobReference, Naming } from '../naming/naming.ts'
import type { LeaseSettings } from '../options.ts'
import { excusedOf } from '../owner/failure-count.ts'
import type { JobOutcome } from '../step/child-options.ts'
import { readOutcomes } from '../step/read-outcomes.ts'
import { receiverOf } from '../wait/receivers.ts'
import { childCounts } from './child-counts.ts'
import { waitOf } from './job-wait.ts'
import { latestOutput } from './latest-output.ts'
import type { JobStatus } from './status-type.ts'

/** A job may end, expire or be reopened between two of the reads. */
const TRIES_MAX = 5

export async function statusOf<Tx, Result>(
  engine: Engine<Tx>,
  own: LeaseSettings,
  naming: Naming,
  reference: JobReference,
): Promise<JobStatus<Result>> {
  // It would wait for a second connection.
  refuseNesting(`${own.kind}.status`)
  const { scope, key } = naming.ofReference(reference)
  const { id } = identify(scope, key)
  for (let tries = 0; tries < TRIES_MAX; tries++) {
    const run = await newestRun(engine, id)
    if (!isOfDefinedKind(run) || run.isExpired) return { state: 'notFound' }
    if (run.kind !== own.kind && naming.options.exactScope === undefined) return { state: 'notFound' }
    const { ring } = receiverOf(engine, run.kind) ?? own.encryption ?? {}
    const settings = { ...own, encryption: ring && { ring, outcome: true } }
    const state = await (hasOutcome(run) ? outcomeOf<Tx, Result>(engine, settings, run) : unfinished(engine, run))
    if (state === undefined) continue
    // After the state, so that an outcome comes with the last output and the last counts.
    const [output, children] = await Promise.all([latestOutput(engine, run.id, ring), childCounts(engine, run)])
    return { ...state, isCancelled: isCancelled(run), ...output, children }
  }
  throw new OnceError('OPERATION_IN_PROGRESS', `A job of "${own.kind}" has kept changing while its status was read`)
}

async function newestRun<Tx>({ store }: Engine<Tx>, keyId: string): Promise<JobView | undefined> {
  const read = async (id: string) => {
    const query = { doing: 'reading the status of a job', id }
    const view = await perform(store.jobs, query, (found) => ({ answer: found }), { dryRun: true })
    if (view === 'busy') throw new OnceError('OPERATION_IN_PROGRESS', 'Another transaction has locked the job')
    return view.jobs[0]
  }
  const [latest = keyId] = await idsOfLatestRuns(store.jobs.families, [keyId])
  let run = await read(latest)
  while (typeof run?.rerun === 'string') run = await read(run.rerun)
  return run
}

async function unfinished<Tx>(engine: Engine<Tx>, { id }: JobView) {
  const job = await engine.store.jobs.find(id)
  if (job === undefined) return undefined
  const failedAttempts = failedAttemptsOf(job)
  if (job.state !== 'processing') return { state: job.state, failedAttempts }
  if (job.leaseLeftMs !== null) return { state: 'running', failedAttempts } as const
  if (job.dueInMs !== null && isAboutToPark(job.dueInMs)) return { state: 'parked', failedAttempts } as const
  return { state: 'waiting', why: await waitOf(engine, job), failedAttempts } as const
}

/** A claim that has not reported its end is a crash, unless it still has its lease. */
function failedAttemptsOf(job: JobRecord): number {
  return job.failures + excusedOf(job).attempts + Math.max(0, job.claims - (job.leaseLeftMs === null ? 0 : 1))
}

async function outcomeOf<Tx, Result>(
  { store }: Engine<Tx>,
  settings: LeaseSettings,
  run: JobView,
): Promise<JobOutcome<Result> | undefined> {
  const reading = { idOf: ({ id }: JobView) => id, parent: undefined }
  const [outcome] = (await readOutcomes<JobView, Result>(store, settings, [run], reading)) ?? []
  const rejection = Object(outcome?.rejection) as Record<string, unknown>
  // These two rejections are not the application's. They name a step and a provider's codes, or another job.
  if ('effect' in rejection && 'codes' in rejection) return { state: 'rejected', rejection: { code: 'REFUSED' } }
  return rejection['code'] === 'REPLACED' && 'by' in rejection
    ? { state: 'rejected', rejection: { code: 'REPLACED' } }
    : outcome
}
