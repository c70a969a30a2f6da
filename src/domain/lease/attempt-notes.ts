/**
 * What the steps of an attempt have done, as far as the end of that attempt depends on it.
 *
 * @module
 */

import type { CompensationVerdict } from '../../contracts/store/effect/uncompensated-steps.ts'
import type { PaidAttempts } from '../../shared/call-reasons.ts'

export class AttemptNotes {
  #hasAdvanced = false
  #finalSteps: Promise<unknown> | undefined
  #knowsFinalStep = false
  #finalFailure: string | undefined
  #compensatedFailure: string | undefined
  #paid: PaidAttempts[] | undefined
  #marks: Set<string> | undefined
  #verdicts: Map<string, CompensationVerdict> | undefined

  /** A step has finished that was not finished before. */
  advanced(): void {
    this.#hasAdvanced = true
  }

  get hasAdvanced(): boolean {
    return this.#hasAdvanced
  }

  /** The handler has caught the failure of this step, has moved money, and has then thrown that failure again. */
  rethrownAfterMoney(step: string): void {
    this.#finalFailure = step
  }

  get finalFailure(): string | undefined {
    return this.#finalFailure
  }

  /** As `rethrownAfterMoney`, after any other change. A redrive runs this step again. */
  rethrownAfterChange(step: string): void {
    this.#compensatedFailure = step
  }

  get compensatedFailure(): string | undefined {
    return this.#compensatedFailure
  }

  /** An unfinished call has had attempts that the provider may bill. */
  mayBeBilled(attempts: PaidAttempts): void {
    this.#paid ??= []
    this.#paid.push(attempts)
  }

  get paid(): readonly PaidAttempts[] | undefined {
    return this.#paid
  }

  /** The store has this mark (../stored/marks.ts). */
  marked(mark: string): void {
    this.#marks ??= new Set()
    this.#marks.add(mark)
  }

  hasMark(mark: string): boolean {
    return this.#marks?.has(mark) === true
  }

  /** The handler has asked for a step with `final`, even if that step could not begin. */
  reachedFinalStep(): void {
    this.#knowsFinalStep = true
  }

  finalStepRuns(step: Promise<unknown>): void {
    this.#finalSteps = Promise.allSettled([this.#finalSteps, step])
  }

  async finalStepsEnded(): Promise<void> {
    await this.#finalSteps
  }

  get knowsFinalStep(): boolean {
    return this.#knowsFinalStep
  }

  /** The store has this verdict on the step, so it need not be written again. */
  judged(step: string, verdict: CompensationVerdict): void {
    this.#verdicts ??= new Map()
    this.#verdicts.set(step, verdict)
  }

  verdictOn(step: string): CompensationVerdict | undefined {
    return this.#verdicts?.get(step)
  }
}
