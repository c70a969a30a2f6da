/**
 * Worker wakeups: ends the sleep of the workers that can take a new job. It only shortens the wait for their next poll.
 *
 * @module
 */

import type { OutboxNotifier } from '../../../contracts/store/outbox/outbox-store.ts'
import { detached } from '../../../shared/detach-async-context.ts'

/** Wakes a worker if it knows the kind, or if none is given. Returns whether it has a slot for the kind. */
export type WakeWorker = (kind?: string) => boolean

/** Most transactions commit within a few round trips after they have started a job. */
const COMMIT_MS = 15

export class WorkerWakeups {
  readonly workers: Set<WakeWorker> = new Set()
  /** Set once a job was announced whose commit we do not see, so that only a poll may find it. */
  mayComeEarly = false
  readonly #notifier: OutboxNotifier
  readonly #soon = new Set<string>()

  constructor(notifier: OutboxNotifier) {
    this.#notifier = notifier
  }

  /** Other processes hear only of a job that is due, and for which this process has no slot. */
  notify(kind?: string, delayMs = 0): void {
    let hasSlot = false
    for (const wake of this.workers) hasSlot = wake(kind) || hasSlot
    if (kind !== undefined && delayMs === 0 && !hasSlot) this.#notifier.notifyJobs?.(kind)
  }

  /** For a transaction of the application, whose commit we do not see. */
  notifySoon(kind: string): void {
    if (this.#soon.size === 0) detached(() => setTimeout(() => this.end(), COMMIT_MS).unref())
    this.#soon.add(kind)
    this.mayComeEarly = true
  }

  /** Ends the wait of `notifySoon`. */
  end(): void {
    for (const kind of this.#soon) this.notify(kind)
    this.#soon.clear()
  }
}
