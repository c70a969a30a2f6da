/**
 * Alone: after owners have died in a row, rows are sent one at a time, and each is counted before it is sent. The one that
 * kills its relays is found by that, and the others are not blamed. (I15, SC38)
 *
 * @module
 */

import type { LaneStep, OutboxStore, ParkedRow, PendingRow } from '../../contracts/store/outbox.ts'
import type { OwnLease } from './own-lease.ts'
import type { Sender } from './sender.ts'
import type { Window } from './window.ts'

/** Deaths in a row after which rows are sent alone, and claims after which such a row is quarantined. */
const DEATHS_MAX = 2
const CLAIMS_MAX = 10

export interface AloneHost {
  readonly store: OutboxStore
  readonly leaseMs: number
  readonly own: OwnLease
  readonly window: Window
  readonly sender: Sender
}

export class Alone {
  readonly #host: AloneHost
  #left: number

  /** @param windowMax - So many rows may have been in flight when the last owner died. */
  constructor(host: AloneHost, deaths: number, windowMax: number) {
    this.#host = host
    this.#left = deaths >= DEATHS_MAX ? windowMax : 0
  }

  /** Rows still to be sent alone. */
  get left(): number {
    return this.#left
  }

  settled(count: number): void {
    this.#left = Math.max(0, this.#left - count)
  }

  /** The killer is found, or nothing is left that could be it. */
  end(): void {
    this.#left = 0
  }

  /** @param suspect - See `Flight`. */
  async send(row: PendingRow | ParkedRow, suspect: boolean): Promise<void> {
    const { store, leaseMs, own, window, sender } = this.#host
    const at = performance.now()
    // In flight from here: when the claim's answer is lost the row is neither read again nor forgotten.
    const flight = window.fly(row, at, suspect)
    let claims: number
    try {
      claims = await store.claimAlone(own.lease, leaseMs, row.seq)
    } catch (error) {
      sender.unsent(flight)
      throw error
    }
    if (!own.answered(claims > 0 ? 'done' : 'lost', at)) return
    if (claims <= CLAIMS_MAX) sender.transmit(row, flight)
    else sender.quarantine(flight, 'poison', `its relay ended ${CLAIMS_MAX} times while it was sent alone`)
  }

  /** The connection failed: the message that was claimed is not to blame (B55). */
  async unclaim(): Promise<LaneStep> {
    const { store, leaseMs, own } = this.#host
    return await store.unclaimAlone(own.lease, leaseMs)
  }
}
