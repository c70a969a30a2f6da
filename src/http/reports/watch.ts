/**
 * Watch: finds requests that stand still, long before their time-out. All requests of a route share one timer.
 *
 * @module
 */

import { withoutWork } from '../../domain/transaction/running.ts'

export const OVERDUE_MS = 4_000

export class Watch<T> {
  /** By `performance.now()`, the earliest first. */
  readonly #dueMs: Map<T, number> = new Map()
  readonly #overdue: (request: T) => void
  #isPlanned = false

  constructor(overdue: (request: T) => void) {
    this.#overdue = overdue
  }

  add(request: T): void {
    this.#dueMs.set(request, performance.now() + OVERDUE_MS)
    if (!this.#isPlanned) this.#plan(OVERDUE_MS)
  }

  delete(request: T): void {
    this.#dueMs.delete(request)
  }

  #plan(afterMs: number): void {
    this.#isPlanned = true
    // Otherwise the timer would keep the transaction of this request in memory.
    withoutWork(() => setTimeout(() => this.#check(), afterMs).unref())
  }

  #check(): void {
    this.#isPlanned = false
    for (const [request, dueMs] of this.#dueMs) {
      const leftMs = dueMs - performance.now()
      if (leftMs > 0) return this.#plan(leftMs)
      this.#dueMs.delete(request)
      this.#overdue(request)
    }
  }
}
