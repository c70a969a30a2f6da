/**
 * Outcomes: `kind.outcomes`. It reads the records of the jobs, so it sees every ending, also a cancel or that of an operator.
 *
 * @module
 */

import { NO_RESULT } from '../../../contracts/store/job/job-store.ts'
import type { OperationRecord } from '../../../contracts/store/operation/operation-store.ts'
import { isFinished } from '../../../contracts/store/rules/is-record-finished.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { OnceError } from '../../../shared/errors.ts'
import type { Engine } from '../../operation/engine.ts'
import { identify } from '../../operation/identity.ts'
import { refusedJobsOf } from '../../operation/optional-store-methods.ts'
import { decodeOutcome } from '../../operation/outcome.ts'
import { refuseNesting } from '../../transaction/current-work.ts'
import { decryptedRecord } from '../encrypted.ts'
import type { JobReference, Naming } from '../naming.ts'
import type { LeaseSettings } from '../options.ts'
import type { JobOutcome } from '../step/child-options.ts'
import { noteAwaited } from '../step/looks.ts'

/** Concurrent look-ups share a statement. */
const LOOKUPS_MAX = 100

/** Reads from the end, because those jobs usually finish last, and stops at the first portion with an unfinished one. */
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
  const portions: OperationRecord[][] = []
  for (let end = jobs.length; end > 0; end -= LOOKUPS_MAX) {
    const names = jobs.slice(Math.max(0, end - LOOKUPS_MAX), end).map((job: JobReference) => naming.ofReference(job))
    const ids = names.map(({ scope, key }) => identify(scope, key).id)
    const records = await Promise.all(ids.map((id) => store.operations.lookup(id)))
    const missing = ids[records.indexOf(undefined)]
    if (missing !== undefined) throw notStored(kind, missing)
    const finished = records.filter((record) => record !== undefined && isFinished(record))
    const unfinished = records.findLast((record) => record !== undefined && !isFinished(record))
    if (unfinished !== undefined) return noteAwaited(kind, jobs.length, unfinished.id)
    portions.unshift(finished)
  }
  const records = portions.flat()
  const outcomes = records.map((record) => outcomeOf(record, settings))
  const refused = refusedJobsOf(store.jobs)
  // The reader may act on a provider's refusal, so a bulk redrive must leave that job out.
  for (const [at, { id }] of records.entries())
    if ('codes' in Object(outcomes[at]?.rejection)) await refused.markRead(id)
  return outcomes as JobOutcome<Result>[]
}

/** It has no member that is undefined, so that a step can store it. */
function outcomeOf(record: OperationRecord, { encryption }: LeaseSettings): JobOutcome<unknown> {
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
    hint: 'Check its scope and key. Its kind needs a retentionMs above the time for which another job waits for it.',
  })
}
