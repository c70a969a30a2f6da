/**
 * Admission: whether a step may begin. It keeps the handler on the path that the operation has taken.
 *
 * Every step calls `start`. Only a few must then wait for `admit`, such as a step after a failure, so `mustAdmit` is asked first
 * and the usual step awaits nothing here.
 *
 * @module
 */

import type { StepRecord } from '../../../contracts/store/job/job-store.ts'
import { inOwnWords } from '../../../shared/error-name.ts'
import { isOnceError, OnceError } from '../../../shared/errors.ts'
import { nextTurn } from '../../../shared/fake-timer-safe-waits.ts'
import type { Delivery } from '../../effect/options.ts'
import { type EffectPort, readAgain } from '../../effect/step-writes.ts'
import type { HeldLease } from '../../lease/lease.ts'
import { isFinal } from '../../lease/written-steps.ts'
import { refuseNestedStep } from '../../transaction/current-work.ts'
import type { ErrorClasses } from './error-classes.ts'
import { isFailure } from './failure-rows.ts'
import { StepFailures } from './failures.ts'
import type { StartedStep, StepHistory } from './history.ts'
import { TooManySteps } from './too-many-steps.ts'

export class StepAdmission {
  readonly failures: StepFailures
  #suspended: Error | undefined
  #halt: Error | undefined
  #hasEnded = false
  #isInWait = false
  /** The run (./op-run.ts) whose steps must not be nested. */
  readonly #run: object
  readonly #port: EffectPort
  readonly #held: HeldLease
  readonly #history: StepHistory
  /** The reads of large results. They take turns, so that the handler gets them in the order of its steps. */
  #reading: Promise<void> | undefined

  constructor(run: object, port: EffectPort, history: StepHistory, errors: ErrorClasses | undefined) {
    this.#run = run
    this.#port = port
    this.#held = port.held
    this.#history = history
    this.failures = new StepFailures(port, history, errors)
  }

  /** Why a step of this attempt is neither done nor refused, even if the handler has caught the error. */
  get suspended(): Error | undefined {
    return this.#suspended
  }

  /** Ends the attempt without an outcome, whatever the handler does next. Returns the first such error. */
  suspend(error: unknown): Error {
    return (this.#suspended ??= error as Error)
  }

  suspendForWait(waiting: Error): void {
    this.#suspended = waiting
  }

  /** Thrown by new steps, after the operation is rejected. */
  get halt(): Error | undefined {
    return this.#halt
  }

  haltWith(reason: Error): void {
    this.#halt ??= reason
  }

  get hasEnded(): boolean {
    return this.#hasEnded
  }

  handlerEnded(): void {
    this.#hasEnded = true
  }

  /** No other step may start while a wait is open. */
  waitBegins(): void {
    this.#isInWait = true
  }

  waitEnded(): void {
    this.#isInWait = false
  }

  start(name: string, type: StepRecord['type']): StartedStep {
    if (this.#hasEnded) throw afterItsEnd()
    refuseNestedStep(this.#run)
    if (this.#isInWait) this.#suspended ??= new BesideWait()
    this.check()
    let started: StartedStep
    try {
      started = this.#history.start(name, type)
    } catch (error) {
      if (this.#history.isShared && isOnceError(error)) this.#suspended = error
      // A loop that catches the halt repeats its names without a wait, and must still reach its compensation.
      if (this.#halt !== undefined && error instanceof TypeError) throw this.#halt
      // A loop that catches the error of each item would skip the rest.
      if (error instanceof TooManySteps) this.#suspended = error
      throw error
    }
    if (this.#halt === undefined || started.stored !== undefined) return started
    this.#history.halted(started)
    throw this.#halt
  }

  /** Throws if the attempt must do nothing more. */
  check(): void {
    this.#held.check()
    this.#held.throwIfStopped()
    // An operation that is to be given back does nothing more, even if its handler caught the error.
    if (this.#suspended !== undefined) throw this.#suspended
  }

  mustAdmit(started: StartedStep): boolean {
    return (
      !this.failures.isEmpty ||
      isFailure(started.stored) ||
      started.stored?.isLeftOut === true ||
      this.#history.mustAdmit(started) ||
      this.#mustDrain(started)
    )
  }

  /** A route's earlier bytes must not count as the output of this step. */
  #mustDrain({ stored }: StartedStep): boolean {
    return this.#held.output?.drain !== undefined && !isFinal(stored?.state)
  }

  /** Resolves when the step may go on. Throws its stored failure, if it has one. */
  async admit(started: StartedStep, delivery?: Delivery): Promise<void> {
    const history = this.#history
    if (started.stored?.isLeftOut === true) await this.#readWhole(started)
    const { stored } = started
    if (stored === undefined) await this.#afterReads()
    // Parallel branches pass their stored steps first, as they did while the step was running.
    if (isFailure(stored)) await nextTurn()
    else if (this.#mustDrain(started)) await this.#held.output?.drain?.()
    try {
      if (history.mustAdmit(started)) await history.admit(started, delivery)
    } catch (error) {
      // A handler of its own steps may catch the refusal, and can then take no other path than the stored one. Another
      // handler must not go on, for example to a second provider.
      if (history.isShared) this.#suspended ??= error as Error
      else this.failures.refused(started, error)
      throw this.#suspended ?? error
    }
    let failure: unknown
    try {
      if (isFailure(stored)) failure = this.failures.repeated(started, stored)
      else if (stored?.state !== 'done' && stored?.state !== 'refused') await this.failures.store()
    } catch (error) {
      this.#suspended ??= error as Error
    }
    if (this.#suspended !== undefined) throw this.#suspended
    if (isFailure(stored)) throw failure
  }

  /** The history keeps the step without its result, so the result is freed when the handler drops it. */
  #readWhole(started: StartedStep): Promise<void> {
    const read = async () => {
      try {
        started.stored = await readAgain(this.#port, started.name)
      } catch (error) {
        this.#suspended ??= error as Error
      }
    }
    return (this.#reading = this.#reading?.then(read) ?? read())
  }

  /** A parallel branch that waits for a large result has not passed its later stored steps yet. */
  async #afterReads(): Promise<void> {
    for (let awaited: unknown; awaited !== this.#reading; await nextTurn()) await (awaited = this.#reading)
  }
}

export function afterItsEnd(): OnceError {
  return new OnceError('LEASE_LOST', 'A step was started after its handler had ended')
}

/** A replay could not repeat which of them ended first. */
export class BesideWait extends TypeError {
  constructor() {
    super('op.waitFor, op.receive, op.waitUntil and op.sleep cannot run beside another step; await each in turn')
    inOwnWords(this)
  }
}
