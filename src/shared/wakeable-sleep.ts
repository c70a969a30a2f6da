/**
 * Wake: lets other code end the sleep of a loop. A ring that arrives while the loop works is not lost.
 *
 * @module
 */

import { after } from './timer.ts'

export class Wake {
  #rung = false
  #sleeper: (() => void) | undefined

  /** Ends the sleep, or the next one at once. */
  notify(): void {
    this.#rung = true
    this.#sleeper?.()
  }

  /** Sleeps until rung, at most `ms`. @returns whether it was rung. */
  sleep(ms: number): Promise<boolean> {
    if (this.#rung) {
      this.#rung = false
      return Promise.resolve(true)
    }
    return new Promise((resolve) => {
      const end = () => {
        cancel()
        this.#sleeper = undefined
        const rung = this.#rung
        this.#rung = false
        resolve(rung)
      }
      const cancel = after(ms, end)
      this.#sleeper = end
    })
  }
}
