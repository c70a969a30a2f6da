/**
 * Numbers the polls of a worker, to tell whether a poll began before or after some event. Pure.
 *
 * The end of a job can make another one due: the next run of `latest`, or a job that a limit has held back. A poll that began
 * before that end may have missed the job.
 *
 * @module
 */

export class Polls {
  #last = 0
  /** The last poll that found no job of any kind. */
  #lastEmpty = 0
  /** The last poll that began before the end of a job. */
  #lastOutdated = 0
  /** The last poll that did not find the job which was announced. That job may wait for one that runs. */
  #lastMiss = 0

  /** The number of the poll that runs, or else of the last one. */
  get last(): number {
    return this.#last
  }

  begin(): void {
    this.#last += 1
  }

  foundNothing(): void {
    this.#lastEmpty = this.#last
  }

  missedAnnouncedJob(): void {
    this.#lastMiss = this.#last
  }

  /** A job has ended, or was released. */
  outdate(): void {
    this.#lastOutdated = this.#last
  }

  /** The announced job may have waited for a running one. That one ended during the last poll, so a new poll may find the job. */
  get mustRepeat(): boolean {
    return this.#lastMiss === this.#last && this.#lastOutdated === this.#last
  }

  hasMissedSince(poll: number): boolean {
    return this.#lastMiss > poll
  }

  /** @param mustBeCurrent - The empty poll must also have begun after the end of the last job. */
  wasEmptySince(poll: number, mustBeCurrent: boolean): boolean {
    return this.#lastEmpty > Math.max(poll, mustBeCurrent ? this.#lastOutdated : 0)
  }
}
