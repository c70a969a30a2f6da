/**
 * Delayed unclaimed work check: a process that adds jobs or events checks later that some process takes them (./unclaimed-work.ts).
 *
 * Adding only sets a flag. A process that has started its own worker or relay never asks, because that part reports.
 *
 * @module
 */

import type { Store } from '../../contracts/store/store.ts'
import { mayCheckInBackground } from '../../shared/background-checks-allowed.ts'
import { processWide } from '../../shared/process-wide.ts'
import type { Reporter } from '../../shared/reporter.ts'
import { WARN_AFTER_MS, Watchdog } from '../../shared/watchdog/slow-work-watchdog.ts'

/** Pause between two checks. */
const REST_MS = 30_000

const served = /* @__PURE__ */ processWide('served', () => new WeakSet<object>())

/** @param queue - `store.jobs` of a worker that starts, or `store.outbox` of a relay. */
export function noteServed(queue: object): void {
  served.add(queue)
}

export class DelayedCheck {
  readonly #store: Store<unknown>
  readonly #queue: 'jobs' | 'outbox'
  readonly #reporter: Reporter
  #isPlanned = false
  #hasAdded = false
  #isEnded = false

  constructor(store: Store<unknown>, queue: 'jobs' | 'outbox', reporter: Reporter) {
    this.#store = store
    this.#queue = queue
    this.#reporter = reporter
  }

  added(): void {
    this.#hasAdded = this.#isPlanned
    if (this.#isPlanned) return
    this.#isPlanned = true
    if (this.#isNeeded()) new Watchdog(WARN_AFTER_MS, () => void this.#check())
  }

  checkNow(): void {
    if (!this.#isPlanned) void this.#check()
  }

  end(): void {
    this.#isEnded = true
  }

  #isNeeded(): boolean {
    if (this.#isEnded) return false
    return this.#reporter.isHeard && mayCheckInBackground() && !served.has(this.#store[this.#queue])
  }

  async #check(): Promise<void> {
    if (!this.#isNeeded()) return
    try {
      const { REPORT_UNCLAIMED } = await import('./unclaimed-work.ts')
      if (await REPORT_UNCLAIMED[this.#queue](this.#store, this.#reporter)) return
    } catch {
      // The pool may have ended, or this role may only add. Callers get the errors of an outage themselves.
    }
    new Watchdog(REST_MS, () => {
      this.#isPlanned = false
      if (this.#hasAdded) this.added()
    })
  }
}
