/**
 * Inner transaction: a transaction or savepoint of the application inside a work, and the messages that were added while it was open.
 *
 * Messages wait in memory for the commit, so no rollback removes them by itself. The time of a message does not show its owner,
 * because another branch of `Promise.all` may have added it. Only the async context does. So a rollback drops the messages that have
 * its context, and any other message from that time fails the work. (I6)
 *
 * @module
 */

import { AsyncLocalStorage } from 'node:async_hooks'
import { processWide } from '../../shared/process-wide.ts'
import { type WorkInTransaction, workInTransaction } from './current-work.ts'

const context = /* @__PURE__ */ processWide('inner transaction', () => new AsyncLocalStorage<Chain>())

/** The innermost first. */
type Chain = readonly InnerTransaction[]

/** The inner transactions that the caller provably runs in. `outside` leaves them all. */
export function innerTransactions(): readonly object[] | undefined {
  return workInTransaction() === undefined ? undefined : context.getStore()
}

/** Make it when the transaction has begun. */
export class InnerTransaction {
  readonly #work: WorkInTransaction | undefined
  readonly #addedBefore: number

  constructor(work: WorkInTransaction | undefined = workInTransaction()) {
    this.#work = work
    this.#addedBefore = work?.buffer?.added ?? 0
  }

  /** For the callback of the transaction. */
  run<T>(callback: () => T): T {
    return this.#work === undefined ? callback() : context.run([this, ...(context.getStore() ?? [])], callback)
  }

  /**
   * For code that sends a statement in the open transaction. BEGIN is too early: its caller may go on to start other branches.
   * The context does not reach the caller of a library that awaits something before it sends.
   */
  enter(): void {
    try {
      if (context.getStore()?.includes(this) !== true) context.enterWith([this])
    } catch {
      // workerd has no `enterWith`. A rollback around a message then fails the work.
    }
  }

  rollBack(): void {
    const work = this.#work
    if (work?.buffer?.rollBack(this, this.#addedBefore) === true) work.hasUndoneWrites = true
  }
}
