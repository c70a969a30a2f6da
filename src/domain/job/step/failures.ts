/**
 * Failures: the transactions and memos that have failed in one attempt.
 *
 * A handler that catches such a failure and takes another step, such as a refund, has chosen a path. The failure is stored
 * before that step begins, so a continuation gets it again and the failed step cannot succeed beside the refund. (I12)
 *
 * @module
 */

import type { StepRecord, StepType } from '../../../contracts/store/job/job-store.ts'
import { isOnceError, OnceError } from '../../../shared/errors.ts'
import { type EffectPort, writeStep } from '../../effect/step-writes.ts'
import { type ErrorClasses, lostClassOf } from './error-classes.ts'
import { FORGOTTEN, failureRow } from './failure-rows.ts'
import type { StartedStep, StepHistory } from './history.ts'
import { withoutNumber } from './round-names.ts'
import { decodeThrown, encodeThrown, lostFieldOf } from './stored-error.ts'

interface Failure {
  readonly step: StartedStep
  readonly error: unknown
  /** How many steps the handler had started before the failure. */
  readonly startedBefore: number
  /** Undefined if the error is never stored. */
  readonly row: { readonly type: StepType; readonly text: string } | undefined
  /** Resolves when the failure is stored. */
  stored: Promise<unknown> | undefined
}

export class StepFailures {
  readonly #port: EffectPort
  readonly #history: StepHistory
  readonly #classes: ErrorClasses | undefined
  readonly #all: Failure[] = []
  #lastNumber: number
  /** How many steps the handler had started with the last one that has moved money. */
  #moneyAt = 0
  /** The same for the last transaction, or call that may not stay. */
  #changeAt = 0
  /** The refused and given-up calls, whose own rows hold their errors. */
  #calls: Pick<Failure, 'step' | 'error' | 'startedBefore'>[] | undefined

  constructor(port: EffectPort, history: StepHistory, classes: ErrorClasses | undefined) {
    this.#classes = classes
    this.#port = port
    this.#history = history
    this.#lastNumber = history.lastFailureNumber
  }

  get isEmpty(): boolean {
    return this.#all.length === 0
  }

  /** The step has run, and has committed nothing. An outage or a stop passes, so its error is not stored. */
  failed(step: StartedStep, type: StepType, error: unknown): void {
    const passes = (isOnceError(error) && error.retryable) || this.#port.held.stopped !== undefined
    // Encoded now, because the handler may change the error.
    this.#add(step, error, passes ? undefined : { type, text: encodeThrown(error, this.#classes) })
  }

  moneyMoved(startedCount: number): void {
    this.#moneyAt = Math.max(this.#moneyAt, startedCount)
  }

  changed(startedCount: number): void {
    this.#changeAt = Math.max(this.#changeAt, startedCount)
  }

  callRefused(step: StartedStep, error: unknown): void {
    this.#calls ??= []
    this.#calls.push({ step, error, startedBefore: this.#history.startedCount })
  }

  /** The history has refused to run the step. */
  refused(step: StartedStep, error: unknown): void {
    this.#add(step, error, undefined)
  }

  /** The error that an earlier attempt stored. @throws {OnceError} RESULT_UNAVAILABLE, STEP_CHANGED. */
  repeated(step: StartedStep, { result }: StepRecord): unknown {
    const error = decodeThrown(result, this.#classes)
    this.#add(step, error, undefined, Promise.resolve())
    return error
  }

  /** The job begins to wait, and will then get the stored copies of the errors that it has caught. */
  reportLosses(): void {
    for (const { step, error, row } of this.#all) {
      if (row !== undefined)
        reportLoss(
          this.#port,
          withoutNumber(step.name),
          lostClassOf(error, this.#classes),
          lostFieldOf(error, row.text),
        )
    }
  }

  /** Resolves when every failure so far is stored. The next step must not begin earlier. */
  async store(): Promise<void> {
    const unstored = this.#all.find(({ row, stored }) => row === undefined && stored === undefined)
    // With an order, the next step itself keeps the failed one from running again. Without one, nothing would.
    if (unstored !== undefined && !this.#history.isOrdered) throw unstored.error
    for (const failure of this.#all) {
      const { step, row } = failure
      if (row !== undefined) await (failure.stored ??= this.#write(step, row.type, row.text))
    }
  }

  /**
   * The handler has ended by throwing `error`. If that is the failure of a step, the later steps decide what follows:
   * - If they may all stay, as an alert does, the next attempt runs the step again.
   * - If one has changed something, it may have undone what the step builds on. Only a person's redrive runs the step again.
   * - If one has moved money, as a refund does, the step must never succeed.
   *
   * @throws {OnceError} STEP_CHANGED if a stored failure has led the handler to another path this time. TOO_BUSY
   *   in the place of a refusal that the next attempt will not meet.
   */
  async forget(error: unknown): Promise<void> {
    const failure = this.#all.findLast((one) => one.error === error)
    if (failure === undefined) return
    const { step, stored, startedBefore } = failure
    const { unreached, startedCount, isOrdered } = this.#history
    if (unreached !== undefined && step.stored !== undefined) throw leftPath(step.name, unreached)
    const isBlocked = stored !== undefined || (isOrdered && startedCount > startedBefore)
    if (!isBlocked || unreached !== undefined) return
    if (this.#moneyAt > startedBefore) {
      this.#port.held.notes.rethrownAfterMoney(step.name)
      return
    }
    if (await this.#withdraw(failure)) return
    // STEP_CHANGED is not retryable, so a runner would drop a job whose next attempt works.
    if (isOnceError(error, 'STEP_CHANGED')) throw runsNextTime(step.name)
  }

  /** The same for a call whose `EffectRefused` parks the operation. Only a redrive makes it again. */
  async forgetRefusal(error: unknown): Promise<void> {
    const call = this.#calls?.findLast((one) => one.error === error)
    const { unreached, startedCount } = this.#history
    if (call !== undefined && unreached === undefined && startedCount > call.startedBefore) await this.#withdraw(call)
  }

  /** @returns whether the withdrawal waits for a redrive. */
  async #withdraw({ step, startedBefore }: Pick<Failure, 'step' | 'startedBefore'>): Promise<boolean> {
    const isCompensated = this.#changeAt > startedBefore
    if (isCompensated) this.#port.held.notes.rethrownAfterChange(step.name)
    // If the write fails, the next attempt ends in the same way and repeats it.
    await this.#write(step, 'forgotten', isCompensated ? FORGOTTEN.awaitsRedrive : FORGOTTEN.aside).catch(() => {})
    return isCompensated
  }

  #add(step: StartedStep, error: unknown, row: Failure['row'], stored?: Promise<unknown>): void {
    this.#all.push({ step, error, row, stored, startedBefore: this.#history.startedCount })
  }

  #write(step: StartedStep, what: StepType | 'forgotten', text: string): Promise<unknown> {
    this.#lastNumber += 1
    return writeStep(this.#port, failureRow(step, this.#lastNumber, what, text))
  }
}

function runsNextTime(name: string): OnceError {
  const what = `Step "${name}" failed in an earlier attempt, and runs again in the next one`
  return new OnceError('TOO_BUSY', what, { hint: 'Retry with the same key.' })
}

function leftPath(failed: string, unreached: string): OnceError {
  const what = `step "${unreached}" is stored, but the code throws the stored failure of "${failed}" without reaching it`
  const hint =
    'A stored failure has lost its class: name it in `errors` of once.define, or test its `code` instead of using instanceof.'
  return new OnceError('STEP_CHANGED', what, { hint })
}

function reportLoss({ reporter, operationId }: EffectPort, name: string, className?: string, field?: string): void {
  if (className === undefined && field === undefined) return
  const cause = `A job has caught an error of step "${name}", and now waits. After the wait that error`
  const loss =
    className === undefined
      ? `lacks its field ${field}. If the handler reads it, return that value from the step instead`
      : `fails instanceof ${className}. Add errors: { ${className} } to once.define`
  reporter.report('error-class-lost', `${cause} ${loss}`, name, { operationId })
}
