/**
 * Timers: the pauses of a dispatcher, and the wait of a batch that is not full. The dispatcher looks for work after each.
 *
 * @module
 */

import { after } from '../../../shared/fake-timer-safe-waits.ts'
import { LINGER_MS } from './next-work.ts'

export class Timers {
  /** The next batch has waited for `LINGER_MS`. */
  hasLingered = false
  readonly #schedule: () => void
  /** The functions that cancel them. */
  readonly #pauses = new Set<() => void>()
  #cancelLinger: (() => void) | undefined

  constructor(schedule: () => void) {
    this.#schedule = schedule
  }

  after(ms: number, act: () => void): void {
    const cancel = after(ms, () => {
      this.#pauses.delete(cancel)
      act()
      this.#schedule()
    })
    this.#pauses.add(cancel)
  }

  linger(): void {
    this.#cancelLinger ??= after(LINGER_MS, () => {
      this.hasLingered = true
      this.#schedule()
    })
  }

  endLinger(): void {
    this.#cancelLinger?.()
    this.#cancelLinger = undefined
    this.hasLingered = false
  }

  clear(): void {
    for (const cancel of this.#pauses) cancel()
    this.endLinger()
  }
}
