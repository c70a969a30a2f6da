/**
 * Exhaustion: with `whenExhausted: 'reject'`, the failure that would park a job under `failuresMax` rejects it.
 *
 * A replay would repeat the handler's work outside its steps, so the failed attempt itself compensates if it can. Otherwise it stores
 * a mark, and the next attempt replays as after a cancel, which settles every call in doubt first.
 *
 * @module
 */

import type { Release } from '../../../contracts/store/job/job-store.ts'
import { type ErrorCode, isOnceError } from '../../../shared/errors.ts'
import { perform } from '../../act/perform.ts'
import { EffectRefused } from '../../effect/refused-error.ts'
import { untilAnswered, writeStep } from '../../effect/step-writes.ts'
import { Suspended } from '../../effect/suspended.ts'
import { factsOf } from '../../operation/warning-subject.ts'
import { Ending } from '../../operation/work-result.ts'
import { EXHAUSTED_MARK, markRow } from '../../stored/marks.ts'
import type { OpRun } from '../step/op-run.ts'
import { subjectOf } from './claimed.ts'
import { EndingPostponed } from './ending-postponed.ts'
import { isHandlersError, withDetail } from './failure-detail.ts'
import { compensate, type Rejecting } from './reject-and-compensate.ts'
import type { OwnedAttempt } from './restore-run.ts'
import { releaseOfLastFailure } from './retry-decision.ts'
import { reportExhausted } from './warnings.ts'

/** The code or the database is at fault, and not the job's work. A redrive may still finish the job. */
const PARKING_CODES: readonly ErrorCode[] = [
  'STEP_CHANGED',
  'COMMIT_UNRESOLVED',
  'RESULT_UNAVAILABLE',
  'STORE_UNAVAILABLE',
  'LEASE_LOST',
]

/** The rejection omits the error, because followers and parents can read it regardless of `errorDetails`. */
export function exhaustedEnding(): Ending {
  return new Ending('rejected', { code: 'EXHAUSTED' })
}

/**
 * @returns undefined if the job is retried or parked as usual.
 * @throws {EndingPostponed}
 */
export async function rejectIfExhausted<Tx>(
  attempt: OwnedAttempt<Tx>,
  rejecting: Rejecting<Tx>,
  cause: unknown,
): Promise<Ending | undefined> {
  const { engine, held, claimed, settings } = attempt
  const { run } = rejecting
  if (settings.finishes === true || cause instanceof EffectRefused) return undefined
  if (PARKING_CODES.some((code) => isOnceError(cause, code)) || missesEarlyWork(run)) return undefined
  const release = releaseOfLastFailure(cause, { job: claimed.job, settings, reporter: engine.reporter, held })
  if (release === undefined) return undefined
  await recordFailure(attempt, release, cause)
  // The compensation gets attempts of its own.
  held.notes.advanced()
  const mark = () => writeStep(run.port, markRow(EXHAUSTED_MARK))
  if (await isSettled(run)) return await compensateAndMark(rejecting, mark)
  await mark()
  const dueInMs = cause instanceof Suspended ? (cause.dueInMs ?? 0) : 0
  throw new EndingPostponed('it has used up its attempts, and is rejected next', dueInMs)
}

async function compensateAndMark<Tx>(rejecting: Rejecting<Tx>, mark: () => Promise<unknown>): Promise<Ending> {
  try {
    const ending = await compensate(rejecting, exhaustedEnding(), { cause: 'exhausted', late: [] })
    // For operators, who may not be able to read the outcome.
    await mark()
    return ending
  } catch (error) {
    // It has cancelled a child and waits for it, so it must not go forward again. After parking, a redrive may.
    if (error instanceof EndingPostponed && error.release.dueInMs !== null) await mark()
    throw error
  }
}

/** The handler has failed before the `op.onRejected` that undoes what the starter of the job has done. */
function missesEarlyWork<Tx>({ settings, claimed, compensation, history }: OpRun<Tx>): boolean {
  const isDeclared = settings.whenCancelled === 'compensate' || claimed.job?.run?.compensatesEarly === true
  return isDeclared && compensation.names.length === 0 && !history.hasStoredSteps
}

/** Whether this attempt knows the end of every stored step and all works of the compensation, and can still run those. */
async function isSettled<Tx>(run: OpRun<Tx>): Promise<boolean> {
  const { port, history, compensation, finished } = run
  if (port.held.stopped !== undefined)
    return history.startedCount === 0 && !history.hasStoredSteps && compensation.names.length === 0
  await run.settle()
  if (history.unreached !== undefined) return false
  if (run.suspended === undefined) return true
  const open = new Set(finished.ended.filter((step) => step.end !== 'done' && !step.isRefused).map(({ name }) => name))
  const rows = await untilAnswered(port, () => port.store.steps(port.operationId, { mayLeaveOut: true }))
  return !rows.some(({ name }) => open.has(name))
}

/** No release follows that could store the error. */
async function recordFailure<Tx>(attempt: OwnedAttempt<Tx>, release: Release, cause: unknown): Promise<void> {
  const { engine, claimed, settings } = attempt
  const { errors } = engine.reporter.events
  const { id } = claimed.lease
  attempt.held.check()
  const { detail = release.reason } = withDetail(
    release,
    cause,
    errors.hasDetails,
    settings.encryption?.ring ?? engine.ring,
  )
  const log = { do: 'log', event: 'failed', detail } as const
  await perform(engine.store.jobs, { doing: 'storing a failure', id, ignoresOwner: true }, ({ jobs }) => ({
    answer: undefined,
    jobs: jobs.map(() => ({ id, writes: [log] })),
  }))
  const subject = subjectOf(claimed, settings)
  const error = isHandlersError(release, cause) ? cause : ((cause as Error).cause ?? cause)
  errors.failed('job-exhausted', factsOf(subject, error))
  reportExhausted(claimed.workerReporter ?? engine.reporter, subject, cause)
}
