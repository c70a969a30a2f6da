/**
 * Progress: one line on a terminal that counts the schedules of a long exploration.
 *
 * @module
 */

import { writeFileSync } from 'node:fs'

const QUIET_MS = 3_000
const CLEAR_LINE = '\r\u001B[K'

export class Progress {
  readonly #fromMs = performance.now() + QUIET_MS
  #isShown = false

  /** Call it between two runs, when the clock is real. */
  show(done: number, known: number): void {
    if (performance.now() < this.#fromMs) return
    this.#isShown = true
    writeToTerminal(`${CLEAR_LINE}explore: ${done} of ${known} schedules so far`)
  }

  end(): void {
    if (this.#isShown) writeToTerminal(CLEAR_LINE)
  }
}

function writeToTerminal(text: string): void {
  if (process.stderr.isTTY === true) return void process.stderr.write(text)
  // `node --test` gives each file a pipe, and shows nothing itself while a test runs.
  if (process.env['NODE_TEST_CONTEXT'] === undefined) return
  try {
    writeFileSync('/dev/tty', text, { flag: 'r+' })
  } catch {
    // The process has no terminal.
  }
}
