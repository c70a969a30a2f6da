/**
 * In-flight message: a message between its send and the broker's answer.
 *
 * @module
 */

import type { ParkReason, QuarantineReason } from '../../contracts/store/outbox/outbox-store.ts'

/** One message in flight. Its payload is not kept: a resend reads the row again. */
export interface InFlightMessage {
  readonly seq: number
  readonly id: string
  readonly topic: string
  readonly orderingKey: string | null
  readonly bytes: number
  /** Attempts so far of a message that comes from the parked rows; undefined = from the outbox. */
  readonly attempts: number | undefined
  /** Position in the order of sending. */
  readonly position: number
  /** Among the unconfirmed messages of its key and of its topic when it was sent, from 1. */
  readonly placeInKey: number
  readonly placeInTopic: number
  /** Monotonic milliseconds. */
  readonly sentAt: number
  /** Sent alone, now or before, because connections ended: if this one ends too, the message is parked or quarantined. */
  readonly suspect: boolean
}

/** The end of a flight. `unsent`: the row is read again. `repeated`: it had already ended. A failure comes as its event. */
export type Landing =
  | 'confirmed'
  | 'unsent'
  | 'repeated'
  | {
      readonly event: 'waiting'
      readonly reason: ParkReason
      readonly cause: string
      readonly attempt: number
      readonly delayMs: number
    }
  | { readonly event: 'quarantined'; readonly reason: QuarantineReason; readonly cause: string }
