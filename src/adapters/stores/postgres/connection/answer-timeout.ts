/**
 * Answer timeout: the time limit for an answer on a connection that several callers use in turn.
 *
 * The shortest limit applies, even if its caller arrives during the wait. On a connection that has died silently, that
 * caller would otherwise wait as long as the one before it.
 *
 * @module
 */

import type { Bounded } from '../../../../shared/waiting.ts'

export class AnswerTimeout {
  /** The limit of each caller, milliseconds. */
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
