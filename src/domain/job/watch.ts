/**
 * Watch: notices work that hangs, long before its time limit ends it.
 *
 * All watches share one timer, so a healthy call starts none. They count its ticks instead of reading the clock: a process
 * that was blocked or paused must not blame the provider or the database.
 *
 * @module
 */

import { withoutWork } from '../transaction/running.ts'

const TICK_MS = 250

const watches = new Set<Watch>()
let timer: NodeJS.Timeout | undefined

export class Watch {
  readonly #afterMs: number
  readonly #onSlow: () => void
  #waitedMs = 0

  /** Calls `onSlow` after `afterMs`, unless `end` is called first. */
  constructor(afterMs: number, onSlow: () => void) {
    this.#afterMs = afterMs
    this.#onSlow = onSlow
    this.restart()
  }

  restart(): void {
    this.#waitedMs = 0
    watches.add(this)
    // The timer outlives this caller, so it must not inherit its transaction or step.
    timer ??= withoutWork(() => setInterval(() => Watch.#tick(), TICK_MS).unref())
  }

  end(): void {
    watches.delete(this)
  }

  static #tick(): void {
    if (watches.size === 0) {
      clearInterval(timer)
      timer = undefined
    }
    for (const watch of watches) {
      if (watch.#waitedMs < watch.#afterMs) watch.#waitedMs += TICK_MS
      else {
        watch.end()
        watch.#onSlow()
      }
    }
  }
}
