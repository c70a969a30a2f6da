/**
 * Gate answer: the result of one transaction's gate. A promise is made only if a caller has to wait for it.
 *
 * @module
 */

import type { PgResult } from '../connection/handle.ts'

export class GateAnswer {
  /** The gate's row, when the work may run. */
  passed: PgResult | undefined
  /** Why it may not, or why the gate could not be asked. */
  refusedBy: Error | undefined
  #waiting: Promise<PgResult> | undefined
  #settle: (() => void) | undefined
  #timer: NodeJS.Timeout | undefined

  get undecided(): boolean {
    return this.passed === undefined && this.refusedBy === undefined
  }

  /** The first answer counts. `results` are those of BEGIN, the gate and any further checks. */
  decide(error: Error | null, results: readonly PgResult[]): void {
    if (!this.undecided) return
    const answer = results[1]
    if (error === null && answer !== undefined) this.passed = answer
    else this.refusedBy = error ?? new Error('the gate gave no answer')
    clearTimeout(this.#timer)
    this.#settle?.()
  }

  /** Calls `late` unless there is an answer within `ms` from now. */
  expect(ms: number, late: () => void): void {
    if (this.undecided) this.#timer ??= setTimeout(late, ms)
  }

  /** Resolves when the gate lets the work run, rejects when it refuses. Never an unhandled rejection; no bound. */
  wait(): Promise<PgResult> {
    if (this.#waiting === undefined) {
      this.#waiting = new Promise((resolve, reject) => {
        this.#settle = () => {
          if (this.passed !== undefined) resolve(this.passed)
          else reject(this.refusedBy ?? new Error('the gate gave no answer'))
        }
        if (!this.undecided) this.#settle()
      })
      this.#waiting.catch(() => {})
    }
    return this.#waiting
  }
}
