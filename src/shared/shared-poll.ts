/**
 * Shared poll: idle loops with the same store and pause sleep until the same instant, and then ask one question for all.
 *
 * The answer only spares a loop its own look. If the question fails, each loop looks by itself, and so reports its own error.
 *
 * @module
 */

import type { Wake } from './wakeable-sleep.ts'

/** Returns those of the subjects for which work may be due. */
type Ask<Subject> = (subjects: readonly Subject[]) => Promise<readonly Subject[]>

interface Round<Subject> {
  /** By the monotonic clock. */
  readonly endMs: number
  readonly sleepers: Map<Wake, Subject>
  due?: Promise<readonly Subject[]>
}

const POLLS = new WeakMap<object, Map<number, unknown>>()

export class SharedPoll<Subject> {
  readonly #ask: Ask<Subject>
  #round: Round<Subject> | undefined
  #answerMs = 0

  /** All loops on one part of a store must have the same question. */
  static of<Subject>(part: object, pollMs: number, ask: Ask<Subject>): SharedPoll<Subject> {
    const polls = POLLS.get(part) ?? new Map<number, unknown>()
    if (!polls.has(pollMs)) POLLS.set(part, polls.set(pollMs, new SharedPoll(ask)))
    return polls.get(pollMs) as SharedPoll<Subject>
  }

  private constructor(ask: Ask<Subject>) {
    this.#ask = ask
  }

  /** The `ms` of the first sleeper counts for all. The answer is still on its way, so that the loop can report a silent store. */
  async sleep(wake: Wake, ms: number, subject: Subject): Promise<'notified' | { readonly isDue: Promise<boolean> }> {
    const nowMs = performance.now()
    if (this.#round === undefined || this.#round.due !== undefined || this.#round.sleepers.size === 0) {
      // The question comes before the claim, so its time is taken from the pause.
      this.#round = { endMs: nowMs + Math.max(ms / 2, ms - this.#answerMs), sleepers: new Map() }
    }
    const round = this.#round
    round.sleepers.set(wake, subject)
    // The upper bound is for a test whose fake timers have set the clock back.
    if (await wake.sleep(Math.min(2 * ms, Math.max(0, round.endMs - nowMs)))) {
      round.sleepers.delete(wake)
      return 'notified'
    }
    round.due ??= this.#dueAmong([...round.sleepers.values()])
    return { isDue: round.due.then((due) => due.includes(subject)) }
  }

  async #dueAmong(subjects: readonly Subject[]): Promise<readonly Subject[]> {
    const askedMs = performance.now()
    const due = subjects.length === 1 ? subjects : await this.#ask(subjects).catch(() => subjects)
    this.#answerMs = performance.now() - askedMs
    return due
  }
}
