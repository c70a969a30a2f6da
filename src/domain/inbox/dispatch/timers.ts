/**
 * Timers: the pauses of a dispatcher, and the wait of a batch that is not full. The dispatcher looks for work after each.
 *
 * @module
 */

import { LINGER_MS } from './next.ts'

export class Timers {
  /** The next batch has waited for `LINGER_MS`. */
  hasLingered = false
  readonly #schedule: () => void
  readonly #pauses = new Set<NodeJS.Timeout>()
  #linger: NodeJS.Timeout | undefined

  constructor(schedule: () => void) {
    this.#schedule = schedule
  }

  after(ms: number, act: () => void): void {
    const timer = setTimeout(() => {
      this.#pauses.delete(timer)
      act()
      this.#schedule()
    }, ms)
    this.#pauses.add(timer)
  }

  linger(): void {
    this.#linger ??= setTimeout(() => {
      this.hasLingered = true
      this.#schedule()
    }, LINGER_MS)
  }

  endLinger(): void {
    clearTimeout(this.#linger)
    this.#linger = undefined
    this.hasLingered = false
  }

  clear(): void {
    for (const timer of this.#pauses) clearTimeout(timer)
    this.endLinger()
  }
}
