/**
 * Outside: the application's way to leave the transaction around it.
 *
 * @module
 */

import { outsideTransaction } from './current-work.ts'
import { outsideHandler } from './handler-context.ts'

/**
 * Runs `work` outside of the guarded transaction: its jobs, its ledger entries and its queries through a guarded pool commit by
 * themselves, on a second connection. Use it for `LISTEN`, and for writes that must stay if the request fails, such as a log entry.
 *
 * @example
 * const pool = guardedPool(new pg.Pool({ connectionString }))
 * await outside(() => pool.query('insert into failed_logins (email) values ($1)', [email]))
 */
export function outside<T>(work: () => PromiseLike<T>): Promise<T>
export function outside<T>(work: () => T): T
export function outside(work: () => unknown): unknown {
  return outsideTransaction(() => {
    const result = outsideHandler(work)
    // A query of Prisma, Knex or Drizzle starts when it is awaited, and the caller awaits it inside the transaction.
    return typeof (result as Partial<PromiseLike<unknown>> | undefined)?.then === 'function'
      ? Promise.resolve(result)
      : result
  })
}
