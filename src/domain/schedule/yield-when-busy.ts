/**
 * Yield when busy: a long line of schedules rests while the process has other work, because thousands of ticks that are due together
 * would take half of its time. The event loop shows that work during the rest, so an idle process loses little.
 *
 * @module
 */

import type { performance as ofNode } from 'node:perf_hooks'
import { pause } from '../../shared/waiting.ts'

/** A shorter line ends too soon to be worth a rest. */
const LINE_MIN = 20
/** The line moves for this long, and then rests in steps, milliseconds. */
const MOVE_MS = 50
const STEP_MS = 10
const STEPS_MAX = 10
/** The process has other work if its event loop is active for this share of a step. */
const BUSY_SHARE = 0.1
/** Rests end after this time at the latest, milliseconds. */
const WAIT_MAX_MS = 60_000

export class YieldWhenBusy {
  readonly #line: { readonly size: number }
  #restAtMs = 0
  #hurryAtMs = 0
  #resting: Promise<void> | undefined

  constructor(line: { readonly size: number }) {
    this.#line = line
  }

  /**
   * Call before a schedule joins the line.
   *
   * @param spareMs - A longer wait could cost it a tick. The line may rest in the first half of that time.
   */
  joining(spareMs: number): void {
    const nowMs = performance.now()
    if (this.#line.size === 0) {
      this.#restAtMs = nowMs + MOVE_MS
      this.#hurryAtMs = nowMs + WAIT_MAX_MS
    }
    this.#hurryAtMs = Math.min(this.#hurryAtMs, nowMs + spareMs / 2)
  }

  /** Undefined if the line moves on at once. */
  rest(): Promise<void> | undefined {
    if (this.#mayRest() && performance.now() >= this.#restAtMs) this.#resting ??= this.#rest()
    return this.#resting
  }

  async #rest(): Promise<void> {
    for (let steps = 1; ; steps++) {
      // Fake timers and other runtimes may lack this measure.
      const loop: Partial<Pick<typeof ofNode, 'eventLoopUtilization'>> & Pick<typeof ofNode, 'now'> = performance
      const before = loop.eventLoopUtilization?.()
      await pause(STEP_MS)
      const isBusy = (loop.eventLoopUtilization?.(before)?.utilization ?? 0) >= BUSY_SHARE
      if (!isBusy || steps === STEPS_MAX || !this.#mayRest()) break
    }
    this.#restAtMs = performance.now() + MOVE_MS
    this.#resting = undefined
  }

  #mayRest(): boolean {
    return this.#line.size >= LINE_MIN && performance.now() < this.#hurryAtMs
  }
}
