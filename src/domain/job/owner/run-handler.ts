/**
 * Runs the handler of an attempt, and turns its end into an outcome or a reason to retry.
 *
 * The handler always starts from the top. Its stored steps return their results, and are not run again.
 *
 * @module
 */

import { isOnceError } from '../../../shared/errors.ts'
import { EffectRefused, type RefusedEffect } from '../../effect/refused-error.ts'
import { named } from '../../operation/warning-subject.ts'
import { Ending, endingOf } from '../../operation/work-result.ts'
import { isCancelled } from '../../stored/cancel-flag.ts'
import { EXHAUSTED_MARK } from '../../stored/marks.ts'
import { cancelledEnding } from '../cancel/outcome.ts'
import { isBatchStep } from '../kind-options/batch.ts'
import { afterReplay } from '../replace/superseded.ts'
import { hasPassedFinalStep } from '../step/final-step.ts'
import type { LiveOp } from '../step/op.ts'
import { pollingAdvice } from '../step/pending-result-warnings.ts'
import { cutShort, replayCancelled } from './cancelled-replay.ts'
import { subjectOf } from './claimed.ts'
import { exhaustedEnding, rejectIfExhausted } from './exhaustion.ts'
import { goingOn } from './point-of-no-return.ts'
import { listingOf, parksHandler } from './provider-refusal.ts'
import { type Rejecting, reject, replayAndReject } from './reject-and-compensate.ts'
import { handlerCountOf, newRun, type OwnedAttempt, type Restored, restoreRun } from './restore-run.ts'
import { settleRefund } from './settle-refund.ts'
import { inTime } from './time-limit.ts'
import { reportRefused } from './warnings.ts'

export type Handler<Tx> = (op: LiveOp<Tx>) => unknown

/** The outcome to store, or the cause for which the operation is released without one. */
type Handled = Ending | { readonly cause: unknown }

/**
 * The option `earlier` of a kind may give a version a list of handlers. The first one that fits the stored steps then continues the
 * job, and `handler` picks it by the index of the run.
 */
export async function runHandler<Tx>(attempt: OwnedAttempt<Tx>, handler: Handler<Tx>): Promise<Handled> {
  const runAt = async (index: number) => await new HandlerRun(attempt, await restoreRun(attempt, index)).run(handler)
  const last = handlerCountOf(attempt) - 1
  for (let index = 0; index < last; index++) {
    const handled = await runAt(index).catch((cause: unknown) => ({ cause }))
    if (handled instanceof Ending || !isOnceError(handled.cause, 'STEP_CHANGED')) return handled
  }
  return await runAt(last)
}

class HandlerRun<Tx> {
  readonly #attempt: OwnedAttempt<Tx>
  readonly #restored: Restored<Tx>

  constructor(attempt: OwnedAttempt<Tx>, restored: Restored<Tx>) {
    this.#attempt = attempt
    this.#restored = restored
  }

  async run(handler: Handler<Tx>): Promise<Handled> {
    const { run, rejection } = this.#restored
    if (this.#isCancelled && this.#hasPassed && rejection === undefined) throw await goingOn(run)
    // A cancelled, rejected or exhausted operation has its outcome. Its handler is only replayed, to learn its compensation.
    if (this.#isCancelled) return await this.#cancel(handler)
    if (rejection !== undefined) return await replayAndReject(this.#rejecting(), handler, rejection)
    if (this.#isExhausted)
      return await replayAndReject(this.#rejecting(), (op) => cutShort(run, () => handler(op)), exhaustedEnding())

    const handled = await this.#goForward(handler)
    if (handled instanceof Ending || this.#attempt.settings.whenExhausted !== 'reject' || this.#hasPassed)
      return handled
    return (await rejectIfExhausted(this.#attempt, this.#rejecting(), handled.cause)) ?? handled
  }

  async #goForward(handler: Handler<Tx>): Promise<Handled> {
    const { run } = this.#restored
    let ending: Ending
    try {
      ending = endingOf(await this.#inTime(() => handler(run.op)))
      if (ending.state === 'succeeded') return await this.#succeed(ending)
    } catch (error) {
      return await (this.#rejectsFor(error) ? this.#rejectRefused(error) : this.#fail(error))
    }
    // The handler has returned `rejected()`. This is outside the `try`, because a compensation's error is not the handler's.
    return await reject(this.#rejecting(), ending, false)
  }

  /** The handler has returned a result. It counts only after every step has ended, also one that was not awaited. (I11) */
  async #succeed(ending: Ending): Promise<Handled> {
    const { course, settings } = this.#attempt
    const { run } = this.#restored
    await this.#endSteps()
    if (run.suspended !== undefined) return { cause: run.suspended }
    run.history.end()
    if (run.waits === undefined) course.withoutWait = run
    else course.settled = run.waits.unsettled()
    if (settings.isRefund === true) await settleRefund(run, ending.value)
    return ending
  }

  /** The handler has thrown, has run out of time, or has lost its lease. */
  async #fail(error: unknown): Promise<Handled> {
    const { course, settings } = this.#attempt
    const { run } = this.#restored
    // If a call that is under way gets its response now, the next attempt need not ask the provider about it.
    await this.#endSteps().catch(() => {})
    if (run.suspended !== undefined) return { cause: run.suspended }
    await run.threw(error)
    if (settings.eventName !== undefined)
      course.advice = pollingAdvice(error, run.finished.ended.at(-1), run.history.lastStarted)
    return { cause: error }
  }

  /** Whether the error is a provider's refusal that becomes the outcome. Some refusals park the job instead. */
  #rejectsFor(error: unknown): error is EffectRefused {
    if (!(error instanceof EffectRefused) || this.#hasPassed) return false
    const { run } = this.#restored
    // An older handler of a list may have caught this refusal, and stored further steps. The rejection notices those and fails with
    // STEP_CHANGED, so that the older handler is tried. Parking would prevent that.
    const mayBeCaught = handlerCountOf(this.#attempt) > 1 && run.history.unreached !== undefined
    return mayBeCaught || !parksHandler(error, run, this.#attempt.settings)
  }

  async #rejectRefused(error: EffectRefused): Promise<Ending> {
    const { engine, claimed, settings, course } = this.#attempt
    this.#restored.run.endedBy(error)
    const refused: RefusedEffect = { effect: error.effect, ...error.refusal }
    const ending = await reject(this.#rejecting(), new Ending('rejected', refused), handlerCountOf(this.#attempt) === 1)
    if (course.refused) reportRefused(engine.reporter, named(subjectOf(claimed, settings)), refused)
    return ending
  }

  /** A cancel comes too late for `handleBatch` once its writes have committed, because they have no undo. */
  get #isCancelled(): boolean {
    const { claimed, settings } = this.#attempt
    return isCancelled(claimed.job) && !(settings.batch !== undefined && this.#restored.rows.some(isBatchStep))
  }

  get #isExhausted(): boolean {
    return this.#attempt.held.notes.hasMark(EXHAUSTED_MARK) && !this.#hasPassed
  }

  get #hasPassed(): boolean {
    return hasPassedFinalStep(this.#attempt.held)
  }

  /** A rejection that was stored before the cancel stays the outcome. */
  async #cancel(handler: Handler<Tx>): Promise<Ending> {
    const { job } = this.#attempt.claimed
    const { encryption, finishes = false } = this.#attempt.settings
    const decided = this.#restored.rejection ?? cancelledEnding(job, encryption?.ring)
    return afterReplay(job, await replayCancelled(this.#rejecting(), handler, decided, finishes))
  }

  #rejecting(): Rejecting<Tx> {
    const { claimed, settings, course } = this.#attempt
    const { run, rows } = this.#restored
    const { handlerIndex, unreadPayments } = run
    return {
      run,
      rows,
      isCancelled: isCancelled(claimed.job),
      isExhausted: this.#isExhausted,
      open: (history) => newRun(this.#attempt, { history, handlerIndex, hasOutput: false, unreadPayments }),
      inTime: (handle) => this.#inTime(handle),
      onJudged: (judgement) => {
        if (claimed.job && claimed.workerReporter) course.refused = listingOf(judgement, run, claimed.job, settings)
      },
      onStored: () => {
        course.isCompensating = true
      },
    }
  }

  /** Refuses new steps, and waits for those that the handler has left running, because their results must be stored. */
  async #endSteps(): Promise<void> {
    const { run } = this.#restored
    run.end()
    if (!run.isIdle) await this.#inTime(() => run.idle())
  }

  #inTime(handle: () => unknown): Promise<unknown> {
    return inTime(this.#attempt.held, this.#attempt.settings.timeoutMs, handle)
  }
}
