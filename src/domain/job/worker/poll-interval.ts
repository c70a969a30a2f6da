/**
 * Poll interval: how long an idle worker sleeps before it looks by itself.
 *
 * It polls often after a poll has found work, when more is likely, and less often while idle. Jitter keeps workers from polling in step
 * after a common stall (B36). It never sleeps longer than its configured bound: a job that another process has stored
 * or given back is taken up within that.
 *
 * @module
 */

import { idlePollMs } from '../../../shared/poll-interval.ts'

/** The longest pause with its jitter, as a multiple of the shortest without. */
const GROWTH = 6.25
/** Longest pause while a job is due that cannot be taken, milliseconds. */
const HELD_MAX_MS = 256
const SKIPPED_POLLS = 2

export class IdlePoll {
  readonly #maxMs: number
  readonly #random: () => number
  #idle = 0
  #held = 0

  constructor(maxMs: number, random: () => number = Math.random) {
    this.#maxMs = maxMs
    this.#random = random
  }

  /**
   * Called after work, or when this process starts a job.
   *
   * @param wasAnnounced - The work needed no poll, and the next job will probably be announced too.
   */
  reset(wasAnnounced = false): void {
    this.#idle = wasAnnounced ? SKIPPED_POLLS : 0
  }

  /** Milliseconds until the next look; grows with each call. */
  next(): number {
    const sleepMs = idlePollMs(this.#maxMs / GROWTH, this.#idle, this.#random)
    this.#idle += 1
    return sleepMs
  }

  /** Whether the last pause has stopped growing, and no job is due during it. */
  isLongest(nextDueInMs: number | null): boolean {
    return 2 ** (this.#idle - 1) >= GROWTH && (nextDueInMs === null || nextDueInMs > this.#maxMs)
  }

  /**
   * The pause before polling for a job that is due in `inMs`. A due job that was not taken is locked, for example by a
   * slow commit, so its polls back off.
   */
  untilDue(inMs: number): number {
    this.#held = inMs > 0 ? 0 : this.#held + 1
    return inMs > 0 ? Math.max(1, inMs) : Math.min(HELD_MAX_MS, 2 ** this.#held)
  }
}
