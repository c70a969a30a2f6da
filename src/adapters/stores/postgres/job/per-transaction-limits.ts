/**
 * Per transaction limits: what the job statements of one guarded transaction share, so that it can start thousands of jobs.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { transactionBehind } from '../transaction/user-handle.ts'

/** The server's default table has room for about 6,400 locks, which ten such transactions must not fill. */
export const KEY_LOCKS_MAX = 500

/**
 * The server keeps the plans of our functions. One made for a nearly empty table scans it, and no ANALYZE sees the rows of an
 * open transaction. So the plans are made anew after this many jobs.
 */
export const REPLAN_AFTER = 500

export class JobsInTransaction {
  /** Undefined until the server was asked. */
  transactionId: string | undefined
  #locks = 0
  #jobs = 0
  #spareId: string | undefined

  /**
   * The id whose lock a new or replaced job takes. After `KEY_LOCKS_MAX` all take the same one. The primary key and the row's
   * lock still decide, but another start of such a key waits for the commit instead of finding it busy.
   */
  lockedFor(id: string): string {
    this.#locks += 1
    return this.#locks <= KEY_LOCKS_MAX ? id : (this.#spareId ??= randomUUID())
  }

  /** For jobs of `lockedFor` that were not stored. */
  notLocked(count: number): void {
    this.#locks -= count
  }

  /** Counts a statement for so many jobs, and returns true if new plans are due before it. */
  takeReplan(jobs: number): boolean {
    this.#jobs += jobs
    return this.#jobs % REPLAN_AFTER < jobs
  }
}

const known = /* @__PURE__ */ new WeakMap<object, JobsInTransaction>()

/** Undefined for a client of the application, which may be in another transaction at its next use. */
export function jobsIn(tx: unknown): JobsInTransaction | undefined {
  const transaction = transactionBehind(tx)
  if (transaction === undefined) return undefined
  if (!known.has(transaction)) known.set(transaction, new JobsInTransaction())
  return known.get(transaction)
}
