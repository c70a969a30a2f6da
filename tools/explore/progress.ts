/**
 * Progress: one line on a terminal that counts the schedules of a long exploration.
 *
 * @module
 */

const QUIET_MS = 3_000
const CLEAR_LINE = '\r\u001B[K'

export class Progress {
  readonly #fromMs = performance.now() + QUIET_MS
  #isShown = false

  /** Call it between two runs, when the clock is real. */
  show(done: number, known: number): void {
    if (process.stderr.isTTY !== true || performance.now() < this.#fromMs) return
    this.#isShown = true
    process.stderr.write(`${CLEAR_LINE}explore: ${done} of ${known} schedules so far`)
  }

  end(): void {
    if (this.#isShown) process.stderr.write(CLEAR_LINE)
  }
}
