/**
 * Waiters that check their condition again at each notification.
 *
 * @module
 */

export class ConditionWaiters {
  readonly #waiting = new Set<() => void>()

  /** Lets every waiter look again, soon. */
  wake(): void {
    for (const look of this.#waiting) look()
  }

  /**
   * Resolves when `passes` returns true. Rejects with an error of `passes`, or with the signal's reason.
   * Bounded by the signal alone.
   */
  async until(passes: () => boolean, signal?: AbortSignal): Promise<void> {
    for (;;) {
      signal?.throwIfAborted()
      if (passes()) return
      await new Promise<void>((resolve) => {
        const look = () => {
          this.#waiting.delete(look)
          signal?.removeEventListener('abort', look)
          resolve()
        }
        this.#waiting.add(look)
        signal?.addEventListener('abort', look)
      })
    }
  }
}
