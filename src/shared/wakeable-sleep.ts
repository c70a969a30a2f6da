/**
 * Wakeable sleep: lets other code end the sleep of a loop. A notification that arrives while the loop works is not lost.
 *
 * @module
 */

import { after } from './fake-timer-safe-waits.ts'

export class Wake {
  #isNotified = false
  #sleeper: (() => void) | undefined

  /** Ends the sleep, or the next one at once. */
  notify(): void {
    this.#isNotified = true
    this.#sleeper?.()
  }

  /** Sleeps until `notify` is called, at most `ms`. @returns whether it was notified. */
  sleep(ms: number): Promise<boolean> {
    if (this.#isNotified) {
      this.#isNotified = false
      return Promise.resolve(true)
    }
    return new Promise((resolve) => {
      const end = () => {
        cancel()
        this.#sleeper = undefined
        const wasNotified = this.#isNotified
        this.#isNotified = false
        resolve(wasNotified)
      }
      const cancel = after(ms, end)
      this.#sleeper = end
    })
  }
}
