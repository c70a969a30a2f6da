/**
 * Answer bound: how long an answer is waited for by callers who share a connection, one behind the other.
 *
 * The one with the least time decides, also when it comes while the answer of another one is already waited for: behind a
 * connection that is dead without a word it would else wait as long as the other one can.
 *
 * @module
 */

import type { Bounded } from '../../../../shared/waiting.ts'

export class AnswerBound {
  /** What each caller can wait, milliseconds. */
  readonly #callers: number[] = []
  /** Sets the timer of the answer that is waited for now. */
  #set: () => void = () => {}

  /** The least that any caller can wait, milliseconds. */
  get ms(): number {
    return Math.min(...this.#callers)
  }

  /** Counts a caller who can wait `ms` for each answer, until `work` has ended. */
  async during<T>(ms: number, work: () => Promise<T>): Promise<T> {
    this.#callers.push(ms)
    this.#set()
    try {
      return await work()
    } finally {
      this.#callers.splice(this.#callers.indexOf(ms), 1)
    }
  }

  /** Waits for one answer; there is one at a time. A late rejection is swallowed. */
  async wait<T>(answer: Promise<T>): Promise<Bounded<T>> {
    const sinceMs = performance.now()
    let timer: NodeJS.Timeout | undefined
    const late = new Promise<{ kind: 'timeout' }>((resolve) => {
      this.#set = () => {
        clearTimeout(timer)
        timer = setTimeout(() => resolve({ kind: 'timeout' }), Math.max(0, sinceMs + this.ms - performance.now()))
      }
      this.#set()
    })
    try {
      return await Promise.race([answer.then((value) => ({ kind: 'done' as const, value })), late])
    } finally {
      this.#set = () => {}
      clearTimeout(timer)
      answer.catch(() => {})
    }
  }
}
