/**
 * Notification throttle: which notifications of other processes a worker answers with a claim.
 *
 * All idle workers hear of a job, and one gets it. So a worker that keeps losing leaves the kind to the winner, until it gets
 * such a job again. Its polls go on, and find the jobs of a winner that is full or gone.
 *
 * @module
 */

/** More than one, because a poll may take a job just before its notification arrives. */
const LOSSES_MAX = 2
/** A worker answers one notification in this time for all kinds that it has left to others. */
const RETRY_MS = 3_000

export class NotificationThrottle {
  /** Notifications of each kind since its last job. */
  readonly #losses = new Map<string, number>()
  #retryAtMs = 0

  answers(kind: string, nowMs: number): boolean {
    const losses = this.#losses.get(kind) ?? 0
    this.#losses.set(kind, losses + 1)
    if (losses < LOSSES_MAX) return true
    if (nowMs < this.#retryAtMs) return false
    this.#retryAtMs = nowMs + RETRY_MS
    return true
  }

  won(kind: string): void {
    this.#losses.delete(kind)
  }
}
