/**
 * Prepares a run of the handler: reads the steps that earlier attempts have stored, and makes the `op` that replays them.
 *
 * @module
 */

import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import { refusedCallIn } from '../../../shared/refused-reason.ts'
import { isFinalFailureReason } from '../../../shared/rethrown-failure-reasons.ts'
import { Watchdog } from '../../../shared/watchdog/slow-work-watchdog.ts'
import { takeLostWindow } from '../../effect/restored.ts'
import { noteVerdicts } from '../../effect/step-writes.ts'
import type { HeldLease } from '../../lease/lease.ts'
import { finisherOf } from '../../operation/unfinished-request-data.ts'
import { MARK_VERSION } from '../../stored/marks.ts'
import { isOutput } from '../../stored/output-rows.ts'
import { type OwnerEngine, refuseEncrypted } from '../encryption/owner-engine.ts'
import type { LeaseSettings } from '../options.ts'
import { canEmit } from '../output/emit.ts'
import { resumeOutput } from '../output/writer.ts'
import { afterRedrives } from '../step/failure-rows.ts'
import { StepHistory } from '../step/history.ts'
import { OpRun, type RunStart } from '../step/op-run.ts'
import { REJECTION_POSITION, type Rejection, storedRejection } from '../step/rejection-row.ts'
import type { Course } from './attempt-end.ts'
import { type Claimed, subjectOf } from './claimed.ts'
import { attemptNumber } from './failure-count.ts'
import { notePayments } from './unused-payments.ts'
import { reportSlow } from './warnings.ts'

/** What all stages of an attempt share. */
export interface OwnedAttempt<Tx> {
  readonly engine: OwnerEngine<Tx>
  readonly held: HeldLease
  readonly claimed: Claimed
  readonly settings: LeaseSettings
  readonly course: Course<Tx>
}

/** The operation as earlier attempts have left it. */
export interface Restored<Tx> {
  readonly run: OpRun<Tx>
  readonly rows: readonly StepRecord[]
  /** Set if an earlier attempt has begun to compensate. */
  readonly rejection: Rejection | undefined
}

/** More than one if the kind's `earlier` has a list of handlers for the job's version. */
export function handlerCountOf({ settings, claimed }: Pick<OwnedAttempt<unknown>, 'settings' | 'claimed'>): number {
  return settings.handlerCounts?.get(Math.abs(claimed.job?.version ?? 0)) ?? 1
}

export async function restoreRun<Tx>(attempt: OwnedAttempt<Tx>, handlerIndex: number): Promise<Restored<Tx>> {
  const { held, claimed, settings, course } = attempt
  // Only an owner stores steps, so the first one would find none.
  const isFirstOwner = claimed.job === undefined || (claimed.lease.fence === 1n && handlerIndex === 0)
  const rows = isFirstOwner ? [] : await readSteps(attempt)
  refuseEncrypted(rows)
  noteVerdicts(held, rows)
  for (const { name, resultVersion } of rows) if (resultVersion === MARK_VERSION) held.notes.marked(name)
  held.written?.inherit(rows)
  const rejection = storedRejection(rows)
  const ofHandler = rejection === undefined ? rows : rows.filter(({ position }) => position < REJECTION_POSITION)
  const run = newRun(attempt, { history: historyOf(attempt, ofHandler), handlerIndex, hasOutput: rows.some(isOutput) })
  course.isCompensating = rejection !== undefined
  course.compensation = run.compensation
  if (canEmit(settings)) resumeOutput(run.port, rows)
  if (settings.refunds !== undefined) await notePayments(run)
  return { run, rows, rejection }
}

async function readSteps<Tx>({ engine, held }: OwnedAttempt<Tx>): Promise<readonly StepRecord[]> {
  const { jobs } = engine.store
  const { id } = held.lease
  const rows = await jobs.steps(id, { withOutput: true, isReplay: true, mayLeaveOut: true })
  return await afterRedrives(takeLostWindow(held, rows), () => jobs.history(id))
}

function historyOf<Tx>(attempt: OwnedAttempt<Tx>, rows: readonly StepRecord[]): StepHistory {
  const { job } = attempt.claimed
  const { unordered, finishes = false } = attempt.settings
  // Another handler may have stored these steps: the route that this job finishes, the job that finishes this route, or another
  // handler of a list. This one must then pass all of them before it takes a new step, even if their order is free.
  const isShared = finishes || handlerCountOf(attempt) > 1 || (unordered && finisherOf(job?.kind) !== undefined)
  return new StepHistory(rows, !unordered, isShared)
}

/** A compensation gets a run of its own. */
export function newRun<Tx>(
  attempt: OwnedAttempt<Tx>,
  start: Pick<RunStart, 'history' | 'handlerIndex' | 'hasOutput' | 'unreadPayments'>,
): OpRun<Tx> {
  const { engine, held, claimed, settings } = attempt
  const { job, lease, key } = claimed
  const facts = {
    scope: JSON.parse(claimed.attempt.scope) as string[],
    attempt: attemptNumber(job, lease),
    key,
    version: Math.abs(job?.version ?? settings.version),
  }
  const watch = watchForHang(attempt, () => run)
  const reopens = refusedCallIn(job?.reason)
  const run: OpRun<Tx> = new OpRun(engine, settings, { held, claimed, facts, watch, reopens, ...start })
  // An earlier attempt has moved money after a failure. The replay would not show that if a transaction has added a refund job.
  if (isFinalFailureReason(job?.reason)) run.admission.failures.moneyMoved(Number.POSITIVE_INFINITY)
  return run
}

function watchForHang<Tx>({ engine, claimed, settings }: OwnedAttempt<Tx>, run: () => OpRun<Tx>): Watchdog {
  const { warnAfterMs, eventName } = settings
  const watch: Watchdog = new Watchdog(warnAfterMs, () => {
    if (claimed.workerReporter !== undefined && typeof claimed.job?.kind === 'string')
      watch.onEnd = engine.reporter.events.tally.hangs('worker', eventName ?? claimed.job.kind, warnAfterMs)
    // A slow call to a provider, and a slow route, have warnings of their own.
    const isReported = run().isInEffect || settings.saveLater === true
    if (!isReported) reportSlow(engine.reporter, subjectOf(claimed, settings), run().history.lastStarted, settings)
  })
  return watch
}
