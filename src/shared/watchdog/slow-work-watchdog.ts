/**
 * Slow work watchdog: notices work that hangs, long before its time limit ends it.
 *
 * All watches share one timer, which does not keep the process alive. They count its ticks instead of reading the clock: a
 * process that was blocked or paused must not blame the provider or the database.
 *
 * @module
 */

import { detached, untraced } from '../detach-async-context.ts'

/** The default of every option `warnAfterMs`, and the time that a database or broker has for an answer. */
export const WARN_AFTER_MS = 3_000
export const TICK_MS = 250

const watches = new Set<Watchdog>()
/** Tests of an application swap the timer functions, and a timer of a discarded fake clock never fires. */
let timer: { readonly madeBy: typeof setInterval; clear(): void } | undefined

export class Watchdog {
  readonly #afterMs: number
  readonly #onSlow: () => void
  #waitedMs = 0
  /** Called once, by the next `end` or `restart`. `onSlow` sets it to learn when the slow work is over. */
  onEnd: (() => void) | undefined

  /** Calls `onSlow` after `afterMs`, unless `end` is called first. */
  constructor(afterMs: number, onSlow: () => void) {
    this.#afterMs = afterMs
    this.#onSlow = onSlow
    this.restart()
  }

  restart(): void {
    this.end()
    watches.add(this)
    if (timer?.madeBy !== setInterval) Watchdog.#startTimer()
  }

  end(): void {
    this.onEnd?.()
    this.onEnd = undefined
    watches.delete(this)
    // The first tick may come at once, so it does not count.
    this.#waitedMs = -TICK_MS
  }

  static #startTimer(): void {
    timer?.clear()
    // The timer may be older than the tracer.
    const tick = () => untraced(() => Watchdog.#tick())
    const interval = detached(() => setInterval(tick, TICK_MS).unref())
    timer = { madeBy: setInterval, clear: clearInterval.bind(undefined, interval) }
  }

  static #tick(): void {
    if (watches.size === 0) {
      timer?.clear()
      timer = undefined
    }
    const due: Watchdog[] = []
    for (const watch of watches) {
      watch.#waitedMs += TICK_MS
      if (watch.#waitedMs >= watch.#afterMs) due.push(watch)
    }
    for (const watch of due) {
      // An earlier callback may have ended or restarted it.
      if (watch.#waitedMs < watch.#afterMs) continue
      watch.end()
      watch.#onSlow()
    }
  }
}
