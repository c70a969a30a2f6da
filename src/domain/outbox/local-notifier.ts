/**
 * Local notifier: wakes the relays of this process after a commit. It only shortens the wait for the next poll. A store that can
 * notify other processes wraps it.
 *
 * @module
 */

import type { NotifierListener, NotifierState, OutboxNotifier } from '../../contracts/store/outbox/outbox-store.ts'

export class LocalNotifier implements OutboxNotifier {
  readonly #listeners = new Set<() => void>()

  /** Relays in this process that listen for new messages. */
  get listeners(): number {
    return this.#listeners.size
  }

  notify(): void {
    for (const onNotified of this.#listeners) {
      try {
        onNotified()
      } catch {
        // A listener's fault must not reach the work that has just committed.
      }
    }
  }

  listen(onNotified: () => void, onState?: (state: NotifierState) => void): NotifierListener {
    const listener = () => onNotified()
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
