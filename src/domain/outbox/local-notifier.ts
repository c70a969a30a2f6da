/**
 * Local notifier: wakes the relays of this process after a commit. It only shortens the wait for the next poll. A store that can
 * notify other processes wraps it.
 *
 * @module
 */

import type { BellListener, BellState, OutboxBell } from '../../contracts/store/outbox/outbox-store.ts'

export class LocalBell implements OutboxBell {
  readonly #listeners = new Set<() => void>()

  /** Relays in this process that listen for new messages. */
  get listeners(): number {
    return this.#listeners.size
  }

  ring(): void {
    for (const onRing of this.#listeners) {
      try {
        onRing()
      } catch {
        // A listener's fault must not reach the work that has just committed.
      }
    }
  }

  listen(onRing: () => void, onState?: (state: BellState) => void): BellListener {
    const listener = () => onRing()
    this.#listeners.add(listener)
    onState?.({ kind: 'hearing' })
    return {
      close: () => {
        this.#listeners.delete(listener)
        return Promise.resolve()
      },
    }
  }
}
