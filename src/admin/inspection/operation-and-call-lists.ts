/**
 * Lists of unfinished operations, of their history, and of calls that no result accounts for.
 *
 * @module
 */

import type { JobEvent } from '../../contracts/store/job/job-event.ts'
import type { JobRecord, JobSummary } from '../../contracts/store/job/job-store.ts'
import { hadOtherId } from '../../domain/effect/restored.ts'
import { compensatingReason, isCompensating } from '../../domain/job/step/rejection-row.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { withCancelFlag } from '../../domain/stored/cancel-flag.ts'
import { isOnceError } from '../../shared/errors.ts'
import { loggable } from '../../shared/loggable.ts'
import { integerOption, refuseUnknownOptions } from '../../shared/options.ts'
import { placedEvent, withPlaces } from '../failure-source-lines.ts'
import { checkId, idOf, type OperationReference } from '../reference.ts'
import { type ListedCall, withOrders } from './unaccounted-calls.ts'

export interface UnaccountedFilter {
  /** Default 100; 1 to 1_000. */
  readonly limit?: number | undefined
}

export async function unaccounted<Tx>(
  engine: Engine<Tx>,
  filter: UnaccountedFilter = {},
): Promise<readonly ListedCall[]> {
  refuseUnknownOptions('once.admin.unaccounted', filter, ['limit'])
  return await withOrders(engine.store, await engine.store.jobs.unaccounted(limitOf(filter)))
}

export interface UnfinishedFilter {
  /** Default: `unknown` and `parked`. */
  readonly states?: readonly JobRecord['state'][] | undefined
  /** Default 100; 1 to 1_000. */
  readonly limit?: number | undefined
  /** The last id of the previous page. */
  readonly after?: string | undefined
}

export async function unfinished<Tx>(
  engine: Engine<Tx>,
  filter: UnfinishedFilter = {},
): Promise<readonly JobSummary[]> {
  refuseUnknownOptions('once.admin.unfinished', filter, ['states', 'limit', 'after'])
  const states = filter.states ?? ['unknown', 'parked']
  if (states.some((state) => !['processing', 'unknown', 'parked'].includes(state))) {
    throw new TypeError('once.admin.unfinished states takes processing | unknown | parked')
  }
  const limit = limitOf(filter)
  if (filter.after !== undefined) checkId(filter.after)
  const listed: JobSummary[] = []
  const jobs = await engine.store.jobs.list({ states, limit, after: filter.after })
  for (const job of await withPlaces(engine, jobs, ({ reason }) => reason)) {
    listed.push(loggable(withCancelFlag(await withSteps(engine, job))))
  }
  return listed
}

/** An owner that gives an operation back says in the reason that it compensates. After a crash, only the steps show that. */
async function withSteps<Tx>({ store }: Engine<Tx>, job: JobSummary): Promise<JobSummary> {
  const hasCrashed = job.claims > 0 && job.leaseLeftMs === null
  if (!hasCrashed && job.unknownEffects.length === 0) return job
  const steps = await store.jobs.steps(job.id, { mayBeStale: true, mayLeaveOut: true }).catch((error: unknown) => {
    // A read-only role may list operations, but not read the results of their steps.
    if (isOnceError(error, 'SCHEMA_MISSING')) return []
    throw error
  })
  const unknownEffects = job.unknownEffects.map((call) => (hadOtherId(steps) ? { ...call, providerKey: '' } : call))
  const reason = hasCrashed && isCompensating(steps) ? compensatingReason(job.reason) : job.reason
  return { ...job, reason, unknownEffects }
}

export async function history<Tx>(engine: Engine<Tx>, reference: OperationReference): Promise<readonly JobEvent[]> {
  return (await engine.store.jobs.history(idOf(reference))).map((event) => loggable(placedEvent(event, engine.ring)))
}

function limitOf({ limit }: { readonly limit?: number | undefined }): number {
  return integerOption('limit', limit, { min: 1, max: 1_000, default: 100 })
}
