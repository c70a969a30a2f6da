/**
 * Forbidden topics: those that the broker has closed a channel for, because the user may not write them.
 *
 * Each further message of such a topic would close the channel again, and the messages of other topics in flight would be sent
 * twice. So they are refused here, and now and then one is sent alone as a trial. Instants are monotonic milliseconds.
 *
 * @module
 */

const TRIAL_EVERY_MS = 5_000
/** With more, all are forgotten, and each is found again. */
const TOPICS_MAX = 10_000

export class ForbiddenTopics {
  readonly #topics = new Map<string, { readonly reason: string; trialAt: number }>()

  refused(topic: string, reason: string, now: number): void {
    if (this.#topics.size === TOPICS_MAX) this.#topics.clear()
    this.#topics.set(topic, { reason, trialAt: now + TRIAL_EVERY_MS })
  }

  /** The broker has kept the channel after a message of this topic. */
  allowed(topic: string): void {
    this.#topics.delete(topic)
  }

  /** Undefined if the topic is not forbidden. */
  reasonOf(topic: string): string | undefined {
    return this.#topics.get(topic)?.reason
  }

  /** True at most once in each period. */
  takeTrial(topic: string, now: number): boolean {
    const known = this.#topics.get(topic)
    if (known === undefined || now < known.trialAt) return false
    known.trialAt = now + TRIAL_EVERY_MS
    return true
  }
}
