/**
 * Poll: how long an idle worker sleeps before it looks by itself.
 *
 * It looks often after work, for more comes where some was, and less and less while there is none; with jitter, so that
 * workers released from one common stall do not look in step (B36). It never sleeps longer than it was told: a job that
 * another process has stored or given back is taken up within that.
 *
 * @module
 */

import { idlePollMs } from '../outbox/poll.ts'

/** The longest pause with its jitter, as a multiple of the shortest without. */
const GROWTH = 6.25
/** Longest pause while a job is due that cannot be taken, milliseconds. */
const HELD_MAX_MS = 256

export class IdlePoll {
  readonly #maxMs: number
  readonly #random: () => number
  #idle = 0
  #held = 0

  constructor(maxMs: number, random: () => number = Math.random) {
    this.#maxMs = maxMs
    this.#random = random
  }

  /** There was work, or somebody has rung. */
  reset(): void {
    this.#idle = 0
  }

  /** Milliseconds until the next look; grows with each call. */
  next(): number {
    const sleepMs = idlePollMs(this.#maxMs / GROWTH, this.#idle, this.#random)
    this.#idle += 1
    return sleepMs
  }

  /**
   * Milliseconds until it is worth looking for a job that is due in so many. One that is due and was not taken is held by
   * somebody, such as a step that commits slowly: it is looked for less and less often.
   */
  untilDue(inMs: number): number {
    this.#held = inMs > 0 ? 0 : this.#held + 1
    return inMs > 0 ? Math.max(1, inMs) : Math.min(HELD_MAX_MS, 2 ** this.#held)
  }
}
