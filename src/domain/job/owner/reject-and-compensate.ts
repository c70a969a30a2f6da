/**
 * Reject and compensate: from the decision to reject an operation to the end of its compensation.
 *
 * The rejection is stored with the names of the registered works before the first of them runs. From then on the handler only
 * replays: it passes its stored steps to register those works again, and its own result does not count. So an operation never
 * goes forward or succeeds beside its refund. (I12)
 *
 * @module
 */

import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import { OnceError } from '../../../shared/errors.ts'
import { EffectRefused, isGivenUp } from '../../effect/refused-error.ts'
import { writeStep, writeVerdicts } from '../../effect/step-writes.ts'
import { encodeDone } from '../../operation/irreversible-outcome.ts'
import type { Ending } from '../../operation/work-result.ts'
import { FINAL_MARK } from '../../stored/marks.ts'
import { StepHistory } from '../step/history.ts'
import type { LiveOp } from '../step/op.ts'
import type { OpRun } from '../step/op-run.ts'
import {
  type Grounds,
  REJECTION_POSITION,
  Rejection,
  type RejectionCause,
  rejectionRow,
} from '../step/rejection-row.ts'
import { withoutNumber } from '../step/round-names.ts'
import { StepVerdicts } from './compensation-verdicts.ts'
import { refuseAfterLateChild, refuseReturn } from './point-of-no-return.ts'
import { isDeclinedPayment } from './provider-refusal.ts'
import { belongToSteps, type Judgement } from './uncompensated-steps.ts'
import { refundUnused } from './unused-payments.ts'

/** The parts of an attempt (./attempt.ts) that a rejection needs. */
export interface Rejecting<Tx> {
  /** The steps of the handler. */
  readonly run: OpRun<Tx>
  /** All rows of the operation, as this attempt found them. */
  readonly rows: readonly StepRecord[]
  readonly open: (history: StepHistory) => OpRun<Tx>
  /** Rejects after `timeoutMs`, at a stop, and when the lease is lost. */
  readonly inTime: (handle: () => unknown) => Promise<unknown>
  readonly isCancelled: boolean
  /** An earlier attempt has used up `failuresMax` (./exhaustion.ts). */
  readonly isExhausted: boolean
  readonly onStored: () => void
  /** Called last, before the outcome is stored. */
  readonly onJudged?: (judgement: Judgement) => unknown
}

/** A new step throws this while its handler only replays. */
class Halted extends Error {
  constructor() {
    super('the operation is rejected, so its handler takes no new step')
    this.name = 'Halted'
  }
}

/**
 * Runs the handler through its stored steps, settles calls in doubt, and stops it at its first new step. Then the operation ends
 * with `ending`, which is a stored rejection or one from outside.
 */
export async function replayAndReject<Tx>(
  attempt: Rejecting<Tx>,
  handler: (op: LiveOp<Tx>) => unknown,
  ending: Ending,
): Promise<Ending> {
  const { run } = attempt
  run.halt(new Halted())
  let thrown: { readonly error: unknown } | undefined
  try {
    await attempt.inTime(() => handler(run.op))
  } catch (error) {
    if (!(error instanceof Halted)) thrown = { error }
  }
  await windDown(attempt)
  try {
    if (ending instanceof Rejection) refuseMissing(ending.works, run.compensation.names)
    else run.history.end(true)
  } catch (error) {
    // The handler's own error is the reason why it did not get further.
    throw thrown === undefined ? error : thrown.error
  }
  const stored = ending instanceof Rejection ? ending.grounds : undefined
  run.endedBy(thrown?.error ?? run.uncaught)
  const cause = attempt.isCancelled ? 'cancelled' : attempt.isExhausted ? 'exhausted' : causeOf(run)
  return await compensate(attempt, ending, stored ?? { cause, late: [] })
}

/**
 * The handler has ended with a rejection.
 *
 * @param mayLeaveOut - It may end without some stored steps, as after an EffectRefused, unless a compensation or a final step
 *   depends on them.
 */
export async function reject<Tx>(attempt: Rejecting<Tx>, ending: Ending, mayLeaveOut: boolean): Promise<Ending> {
  const { history, compensation, finished, port } = attempt.run
  const grounds = { cause: causeOf(attempt.run), late: finished.late() }
  await windDown(attempt)
  if (!mayLeaveOut || compensation.names.length > 0 || port.held.notes.hasMark(FINAL_MARK)) history.end()
  // A route has made a 4xx of this error, but no provider has said no.
  if (isGivenUp(attempt.run.uncaught)) throw attempt.run.uncaught
  return await compensate(attempt, ending, grounds)
}

function causeOf<Tx>({ uncaught, settings }: OpRun<Tx>): RejectionCause {
  if (!(uncaught instanceof EffectRefused)) return 'handler'
  return isDeclinedPayment(uncaught, settings) ? 'declined' : 'refused'
}

/** A parallel branch may still wait for a charge, and registers its refund only after it. */
async function windDown<Tx>({ run, inTime }: Rejecting<Tx>): Promise<void> {
  try {
    await inTime(() => run.windDown())
  } catch (error) {
    throw run.suspended ?? error
  } finally {
    run.end()
  }
  if (run.suspended !== undefined) throw run.suspended
}

/** The handler has ended, and none of its steps is open. */
export async function compensate<Tx>(attempt: Rejecting<Tx>, ending: Ending, grounds: Grounds): Promise<Ending> {
  const { compensation, port, finished, settings } = attempt.run
  const origin = attempt.isCancelled || attempt.isExhausted ? 'outside' : 'own'
  await refuseReturn(attempt.run, ending instanceof Rejection ? 'stored' : origin)
  const works = ending instanceof Rejection ? ending.works : compensation.names
  compensation.decide(works)
  const verdicts = new StepVerdicts(port, grounds, finished.ended, attempt.rows, compensation.finished)
  const isDecided = (works.length === 0 && settings.refunds === undefined) || ending instanceof Rejection
  const rejection = isDecided ? ending : await decide(attempt, ending, works, grounds)
  if (!isDecided) await refuseAfterLateChild(attempt.run)
  if (works.length > 0) await runWorks(attempt, works, verdicts)
  // Before `settle`, which would take a payment off the list although its refund is not started yet.
  const payments = await refundUnused(attempt.run, (signal) => verdicts.mayHaveRefunded(signal))
  await attempt.run.waits?.settle(grounds.cause === 'handler' ? undefined : (names) => verdicts.hasRefundIn(names))
  if (payments.size > 0) await writeVerdicts(port, payments)
  const judgement = await verdicts.close(attempt.isCancelled)
  await attempt.onJudged?.(judgement)
  return rejection
}

async function runWorks<Tx>(attempt: Rejecting<Tx>, works: readonly string[], verdicts: StepVerdicts): Promise<void> {
  const { run, rows, inTime } = attempt
  const { compensation } = run
  const own = rows.filter(({ position }) => position > REJECTION_POSITION)
  const later = attempt.open(new StepHistory(own, run.history.isOrdered, run.history.isShared, run.history))
  try {
    await inTime(async () => {
      const ofRound = new Set<string>()
      for (const name of works.toReversed()) {
        later.check()
        // The works of a loop have the same steps. The stored list of works fixes their numbers.
        if (ofRound.has(withoutNumber(name))) {
          later.history.nextRound()
          ofRound.clear()
        }
        ofRound.add(withoutNumber(name))
        await compensation.run(name, later.op)
        await later.idle()
        later.check()
        compensation.finished.set(name, later.finished.ended.splice(0))
        await verdicts.workFinished()
      }
    })
    later.check()
    later.history.end()
    await later.waits?.settle()
  } catch (error) {
    later.end()
    // An answer that arrives now saves the next owner from reconciling it.
    await inTime(() => later.idle()).catch(() => {})
    if (later.suspended !== undefined) throw later.suspended
    await later.threw(error)
    throw error
  } finally {
    later.end()
  }
}

async function decide<Tx>(
  attempt: Rejecting<Tx>,
  ending: Ending,
  works: readonly string[],
  grounds: Grounds,
): Promise<Rejection> {
  const done = encodeDone(ending.value, attempt.run.port.resultBytesMax)
  const rejection = new Rejection(done, works, ending.response, grounds)
  const isOfSteps = belongToSteps(works, attempt.run.finished.ended)
  const row = { ...rejectionRow(rejection), ...(isOfSteps && { verdict: 'settled' as const }) }
  // `store` would also keep the step's last error with its message. A replay does not need it, because it stops at that step.
  await (grounds.cause === 'exhausted' ? writeStep(attempt.run.port, row) : attempt.run.store(row))
  attempt.onStored()
  return rejection
}

function refuseMissing(works: readonly string[], registered: readonly string[]): void {
  const missing = works.find((name) => !registered.includes(name))
  if (missing === undefined) return
  const what = `the operation is rejected, but the code ended without op.onRejected("${missing}")`
  const hint = 'Deploy the code that started it. Wait for parallel steps with Promise.allSettled.'
  throw new OnceError('STEP_CHANGED', what, { hint })
}
