/**
 * Watch: notices work that hangs, long before its time limit ends it.
 *
 * All watches share one timer, which does not keep the process alive. They count its ticks instead of reading the clock: a
 * process that was blocked or paused must not blame the provider or the database. They form a linked list, because a Set
 * with much traffic keeps finished work in memory until the next full garbage collection.
 *
 * @module
 */

import { detached, untraced } from '../../shared/detached.ts'

/** The default of every option `warnAfterMs`, and the time that a database or broker has for an answer. */
export const WARN_AFTER_MS = 3_000
export const TICK_MS = 250

let newest: Watch | undefined
/** Tests of an application swap the timer functions, and a timer of a discarded fake clock never fires. */
let timer: { readonly madeBy: typeof setInterval; clear(): void } | undefined

export class Watch {
  readonly #afterMs: number
  readonly #onSlow: () => void
  #waitedMs = 0
  #newer: Watch | undefined
  #older: Watch | undefined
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
    Watch.#add(this)
  }

  end(): void {
    this.onEnd?.()
    this.onEnd = undefined
    if (newest === this) newest = this.#older
    if (this.#newer !== undefined) this.#newer.#older = this.#older
    if (this.#older !== undefined) this.#older.#newer = this.#newer
    this.#newer = undefined
    this.#older = undefined
    // The first tick may come at once, so it does not count.
    this.#waitedMs = -TICK_MS
  }

  static #add(watch: Watch): void {
    watch.#older = newest
    if (newest !== undefined) newest.#newer = watch
    newest = watch
    if (timer?.madeBy !== setInterval) Watch.#startTimer()
  }

  static #startTimer(): void {
    timer?.clear()
    // The timer may be older than the tracer.
    const tick = () => untraced(() => Watch.#tick())
    const interval = detached(() => setInterval(tick, TICK_MS).unref())
    timer = { madeBy: setInterval, clear: clearInterval.bind(undefined, interval) }
  }

  static #tick(): void {
    if (newest === undefined) {
      timer?.clear()
      timer = undefined
    }
    const due: Watch[] = []
    for (let watch = newest; watch !== undefined; watch = watch.#older) {
      watch.#waitedMs += TICK_MS
      if (watch.#waitedMs >= watch.#afterMs) due.push(watch)
    }
    for (const watch of due.reverse()) {
      // An earlier callback may have ended or restarted it.
      if (watch.#waitedMs < watch.#afterMs) continue
      watch.end()
      watch.#onSlow()
    }
  }
}
