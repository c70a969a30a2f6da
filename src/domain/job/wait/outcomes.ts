/**
 * Outcomes: `kind.outcomes`. It reads the records of the jobs, so it sees every ending, also a cancel or that of an operator.
 * It follows a redrive to its new run, and reads a child also after its retention.
 *
 * @module
 */

import type { Ended } from '../../../contracts/store/job/family.ts'
import { NO_RESULT } from '../../../contracts/store/job/job-store.ts'
import { isFinished } from '../../../contracts/store/rules/is-record-finished.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { OnceError } from '../../../shared/errors.ts'
import type { Engine } from '../../operation/engine.ts'
import { identify } from '../../operation/identity.ts'
import { refusedJobsOf } from '../../operation/optional-store-methods.ts'
import { decodeOutcome } from '../../operation/outcome.ts'
import { causeSourceAround, refuseNesting } from '../../transaction/current-work.ts'
import { decryptedRecord, type OwnerStore } from '../encrypted.ts'
import { isChildOf, newestRuns, type Parent } from '../family/newest-runs.ts'
import type { ParentRun } from '../family/started-children.ts'
import type { JobReference, Naming } from '../naming.ts'
import type { LeaseSettings } from '../options.ts'
import type { JobOutcome } from '../step/child-options.ts'
import { noteAwaited } from '../step/looks.ts'

/** Concurrent look-ups share a statement. */
const LOOKUPS_MAX = 100

type Store = Pick<OwnerStore<unknown>, 'operations'> & {
  readonly jobs: Pick<OwnerStore<unknown>['jobs'], 'families' | 'refused'>
}

interface Reading<Job> {
  readonly idOf: (job: Job) => string
  readonly parent: Parent | undefined
  /** Called as soon as a job is found to be gone. */
  readonly onGone?: (id: string) => void
}

export async function outcomesOf<Tx, Result>(
  { store }: Engine<Tx>,
  settings: LeaseSettings,
  naming: Naming,
  jobs: readonly JobReference[],
): Promise<JobOutcome<Result>[] | undefined> {
  const { kind = '' } = settings
  // It would wait for a second connection.
  refuseNesting(`${kind}.outcomes`)
  if (!Array.isArray(jobs)) throw inOwnWords(new TypeError(`${kind}.outcomes takes a list of jobs`))
  const outcomes = await readOutcomes<JobReference, Result>(store as Store, settings, jobs, {
    idOf(job) {
      const { scope, key } = naming.ofReference(job)
      return identify(scope, key).id
    },
    parent: parentAround(),
    onGone(id) {
      throw notStored(kind, id)
    },
  })
  return outcomes as JobOutcome<Result>[] | undefined
}

/**
 * Reads from the end, because those jobs usually finish last, and stops at the first portion with an unfinished one.
 * A job that is gone has no outcome.
 */
export async function readOutcomes<Job, Result>(
  store: Store,
  settings: LeaseSettings,
  jobs: readonly Job[],
  { idOf, parent, onGone }: Reading<Job>,
): Promise<(JobOutcome<Result> | undefined)[] | undefined> {
  const portions: (Ended | undefined)[][] = []
  for (let end = jobs.length; end > 0; end -= LOOKUPS_MAX) {
    const ids = jobs.slice(Math.max(0, end - LOOKUPS_MAX), end).map((job) => idOf(job))
    const records = await recordsOf(store, ids, parent)
    const gone = ids[records.indexOf(undefined)]
    if (gone !== undefined) onGone?.(gone)
    const unfinished = records.findLast((record) => record !== undefined && !('outcomeVersion' in record))
    if (unfinished !== undefined) return noteAwaited(settings.kind ?? '', jobs.length, unfinished.id)
    portions.unshift(records as (Ended | undefined)[])
  }
  const records = portions.flat()
  const outcomes = records.map((record) => record && outcomeOf(record, settings))
  const refused = refusedJobsOf(store.jobs)
  // The reader may act on a provider's refusal, so a bulk redrive must leave that job out.
  for (const [at, record] of records.entries())
    if (record !== undefined && 'codes' in Object(outcomes[at]?.rejection)) await refused.markRead(record.id)
  return outcomes as (JobOutcome<Result> | undefined)[]
}

/** The look-ups come first, so that a job which expires or is redriven in between is not missed. */
async function recordsOf(
  { operations, jobs }: Store,
  ids: readonly string[],
  parent: Parent | undefined,
): Promise<(Ended | { readonly id: string } | undefined)[]> {
  const lookUp = async (id: string) => {
    const record = await operations.lookup(id)
    return record === undefined || isFinished(record) ? record : { id }
  }
  const records = await Promise.all(ids.map(lookUp))
  if (jobs.families === undefined) return records
  const runs = await newestRuns(jobs.families, ids, parent)
  return await Promise.all(
    runs.map(async (run, at) => run && (run.expired ?? (run.id === ids[at] ? records[at] : await lookUp(run.id)))),
  )
}

/** The job whose step has called `outcomes`. It must not take a later job with the key of its child for that child. */
function parentAround(): Parent | undefined {
  const { port, children } = (causeSourceAround() ?? {}) as Partial<ParentRun<unknown>>
  if (port === undefined || children === undefined) return undefined
  const id = port.operationId
  return { id, hasLost: (job) => !isChildOf(job, id) && children.some((started) => started.has(job.id)) }
}

/** It has no member that is undefined, so that a step can store it. */
function outcomeOf(record: Ended, { encryption }: LeaseSettings): JobOutcome<unknown> {
  const { state, notApplied, outcomeVersion } = record
  if (notApplied === true) return { state: 'rejected', rejection: { code: 'NOT_APPLIED' } }
  // An erased outcome has a negative version.
  if (outcomeVersion <= NO_RESULT) return { state, isUnavailable: true }
  const value = decodeOutcome(decryptedRecord(record, encryption))
  if (state === 'rejected') return { state, rejection: value ?? null }
  return (value === undefined ? { state } : { state, value }) as JobOutcome<unknown>
}

function notStored(kind: string, id: string): OnceError {
  return new OnceError('RESULT_UNAVAILABLE', `The job ${id} of "${kind}" was never started, or is past its retention`, {
    hint: 'Check its scope and key. Unless it is a child whose key is not used again, its kind needs a retentionMs above the time for which another job waits for it.',
  })
}
