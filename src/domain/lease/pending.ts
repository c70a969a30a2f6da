/**
 * Pending: effects whose answer may still come, or is on its way into the store, when their handler has ended.
 *
 * A process that stops waits for them: afterwards it closes its pool, and the only proof of a payment would be gone.
 *
 * @module
 */

export class Pending {
  #size = 0
  #waiting: (() => void)[] = []

  get size(): number {
    return this.#size
  }

  /** Counts `effect` until it has ended. */
  add<T>(effect: Promise<T>): Promise<T> {
    this.#size += 1
    const end = () => {
      this.#size -= 1
      if (this.#size === 0) for (const resolve of this.#waiting.splice(0)) resolve()
    }
    effect.then(end, end)
    return effect
  }

  /** Resolves when none is left. A call may never end: the caller needs a bound. */
  none(): Promise<void> {
    return this.#size === 0 ? Promise.resolve() : new Promise((resolve) => this.#waiting.push(resolve))
  }
}
