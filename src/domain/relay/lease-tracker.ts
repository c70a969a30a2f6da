/**
 * Lease tracker: this relay's view of its ownership of a lane.
 *
 * The deadline uses the monotonic clock, from before the renewing statement was sent. The store counts from a later
 * instant, so it never gives the lane away before this deadline.
 *
 * @module
 */

import type { LaneLease, LaneStep, ReadResult } from '../../contracts/store/outbox/outbox-store.ts'
import { causeOf } from '../../shared/error-text.ts'
import { isOnceError } from '../../shared/errors.ts'
import { isError } from '../../shared/unknown-values.ts'
import { lookAgainMs, pause } from '../../shared/waiting.ts'
import type { RelaySettings } from './options.ts'

/** Longest pause before the store is asked again: the lease runs on. Milliseconds. */
const ASK_AGAIN_MAX_MS = 2_000
/** After this many owners have crashed in a row, rows are sent alone. */
const DEATHS_MAX = 2

type Read = Pick<ReadResult, 'server'>

/** Its numbers name other rows than those of the lease's server, and it may have left out rows as being in flight (I7, I8). */
export function isOfOtherServer({ server }: Read, lease: LaneLease): boolean {
  return server !== undefined && server !== lease.server
}

export class LeaseTracker {
  readonly lease: LaneLease
  /** Rows still to be sent alone, because any row of the last owner's window may have crashed it (I15, SC38). */
  aloneLeft: number
  /** Other steps extend the lease too, but only a renewal shows that another relay asks for the lane. */
  renewAt: number
  readonly #settings: RelaySettings
  #deadline: number
  #lost = false
  #undurable = false
  #failures = 0

  constructor(settings: RelaySettings, lease: LaneLease, deaths: number, acquiredAt: number) {
    this.#settings = settings
    this.lease = lease
    this.aloneLeft = deaths >= DEATHS_MAX ? settings.windowMax : 0
    this.#deadline = acquiredAt + settings.leaseMs
    this.renewAt = acquiredAt + settings.leaseMs / 3
  }

  get isLost(): boolean {
    return this.#lost
  }

  /** The next renewal is due after a third of the lease, but not at once: a slow store would then get nothing but renewals. */
  renewed(at: number): void {
    const { leaseMs } = this.#settings
    this.renewAt = Math.max(at + leaseMs / 3, performance.now() + leaseMs / 12)
  }

  /** Rows were read that a step must make durable before they are published. */
  get isUndurable(): boolean {
    return this.#undurable
  }

  /** Whether a message sent now would be answered while the lane is still ours. */
  mayPublish(): boolean {
    return performance.now() < this.#deadline - this.#settings.publishTimeoutMs
  }

  /** Call before the rows of a read are used. A read from another server ends the lease. */
  accepts(read: Read): boolean {
    this.#lost ||= isOfOtherServer(read, this.lease)
    return !this.#lost
  }

  /** The store may still show this lease as live, if it has ended with its server. */
  get mayRelease(): boolean {
    return !this.#lost || (this.lease.server !== undefined && performance.now() < this.#deadline)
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

  /** Pauses after a failed statement. After the deadline the lane counts as lost. */
  async failed(error: unknown): Promise<void> {
    this.#failures += 1
    this.#settings.warnings?.connections.databaseFailed(error)
    if (this.#failures === 1) {
      const reason = isOnceError(error) ? error.code : isError(error) ? error.name : 'unknown'
      this.#settings.emit({ event: 'storeUnavailable', reason, cause: causeOf(error) })
    }
    if (performance.now() > this.#deadline) this.#lost = true
    else await pause(lookAgainMs(this.#failures, Math.min(this.#settings.pollMs, ASK_AGAIN_MAX_MS)))
  }
}
