/**
 * Own lease: until when the lane is ours, and what the store's answers say about it.
 *
 * The deadline is monotonic, by a clock started before the statement was sent that renewed the lease: the store counts
 * from later, so it never gives the lane away earlier than we think.
 *
 * @module
 */

import type { LaneLease, LaneStep } from '../../contracts/store/outbox.ts'
import { isOnceError } from '../../shared/errors.ts'
import { lookAgainMs, pause } from '../../shared/waiting.ts'
import type { RelaySettings } from './relay-options.ts'

/** Longest pause before the store is asked again: the lease runs on. Milliseconds. */
const ASK_AGAIN_MAX_MS = 2_000

export class OwnLease {
  readonly lease: LaneLease
  readonly #settings: RelaySettings
  #deadline: number
  #lost = false
  #undurable = false
  #failures = 0

  constructor(settings: RelaySettings, lease: LaneLease, acquiredAt: number) {
    this.#settings = settings
    this.lease = lease
    this.#deadline = acquiredAt + settings.leaseMs
  }

  get isLost(): boolean {
    return this.#lost
  }

  /** When a third of it is over. */
  get renewAt(): number {
    return this.#deadline - (this.#settings.leaseMs * 2) / 3
  }

  /** Rows were read that a step must make durable before they are published. */
  get isUndurable(): boolean {
    return this.#undurable
  }

  /** Whether a message sent now would be answered while the lane is still ours. */
  mayPublish(): boolean {
    return performance.now() < this.#deadline - this.#settings.publishTimeoutMs
  }

  hasRead(durable: boolean): void {
    this.#undurable ||= !durable
  }

  /** Takes the answer of a step that was called at `at`. @returns whether the lane is still ours. */
  answered(kind: LaneStep, at: number): boolean {
    if (this.#failures > 0) {
      this.#failures = 0
      this.#settings.emit({ event: 'storeAvailable' })
    }
    if (kind === 'lost') {
      this.#lost = true
      return false
    }
    this.#deadline = Math.max(this.#deadline, at + this.#settings.leaseMs)
    this.#undurable = false
    return true
  }

  /** The store could not be asked: waits a little; after the deadline the lane must be taken for lost. */
  async failed(error: unknown): Promise<void> {
    this.#failures += 1
    if (this.#failures === 1) {
      const reason = isOnceError(error) ? error.code : error instanceof Error ? error.name : 'unknown'
      this.#settings.emit({ event: 'storeUnavailable', reason })
    }
    if (performance.now() > this.#deadline) this.#lost = true
    else await pause(lookAgainMs(this.#failures, Math.min(this.#settings.pollMs, ASK_AGAIN_MAX_MS)))
  }
}
