/**
 * Step output: the interface by which the steps of an owner report to its output. Output belongs to the step that made it, and stays only
 * if that step's result is stored. A job implements it in ../job/output/writer.ts, and a route in ../../http/stream/step-bytes.ts.
 *
 * @module
 */

import type { NewStep } from '../../contracts/store/job/job-store.ts'

/** One run of a step's function. */
export class StepTry {
  /** The lease under which it runs. */
  readonly owner: object
  readonly step: string
  readonly role: 'call' | 'reconcile' | 'compute' | 'transaction'
  readonly #signal: AbortSignal | undefined
  hasSettled = false

  constructor(owner: object, step: string, role: StepTry['role'], signal?: AbortSignal) {
    this.owner = owner
    this.step = step
    this.role = role
    this.#signal = signal
  }

  /** A call that is given up may go on beside its repeat. */
  get isOver(): boolean {
    return this.hasSettled || this.#signal?.aborted === true
  }
}

export interface StepOutput {
  /** An earlier try of the step has failed, if there was one. */
  begins(tried: StepTry): void
  /** Also called for a try that was given up. */
  settled(tried: StepTry, hasReturned: boolean): void
  /** The step's result is stored after the promise resolves. */
  store(step: string): Promise<void> | undefined
  /** @param error - Set unless its result is stored. */
  ended(step: string, error?: unknown): void
  /** Only for a route. The handler gets the step's result after the promise resolves. */
  replay?(step: string): Promise<void> | undefined
  /** Only for a route. Resolves when the writes so far have passed through the handler's streams. */
  drain?(): Promise<void>
  /** Only for a route. The row commits with the transaction. */
  rowOf?(step: string): NewStep | undefined
}
