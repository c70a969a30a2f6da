/**
 * Events of a relay, for logs, metrics and alerts. They contain no payloads and no keys.
 *
 * @module
 */

import type { ParkReason, QuarantineReason } from '../../contracts/store/outbox.ts'

export type RelayEvent =
  /** This relay now publishes the lane. `deaths`: relays that crashed on it in a row. */
  | { readonly kind: 'laneAcquired'; readonly lane: number; readonly fence: number; readonly deaths: number }
  /** This relay lost the lane, usually because another one took it over. */
  | { readonly kind: 'laneLost'; readonly lane: number; readonly fence: number }
  /** This relay released the lane for others. */
  | { readonly kind: 'laneReleased'; readonly lane: number; readonly fence: number }
  /** The messages come from another database cluster, for example a restored copy. Nothing is published until you call `adoptCluster`. */
  | { readonly kind: 'laneForeign'; readonly lane: number }
  /** The broker confirmed these messages. */
  | { readonly kind: 'published'; readonly lane: number; readonly count: number }
  /** The message was not accepted and is tried again after `delayMs`. */
  | {
      readonly kind: 'parked'
      readonly lane: number
      readonly messageId: string
      readonly topic: string
      readonly reason: ParkReason
      readonly attempt: number
      readonly delayMs: number
    }
  /** The message can never be published as it is, and waits for a person. */
  | {
      readonly kind: 'quarantined'
      readonly lane: number
      readonly messageId: string
      readonly topic: string
      readonly reason: QuarantineReason
    }
  /** The connection to the broker was lost. The relay connects again. */
  | { readonly kind: 'disconnected'; readonly reason: string }
  /** The relay is connected to the broker. */
  | { readonly kind: 'connected' }
  /** Reading messages is slow, often because of a long transaction in the database. */
  | { readonly kind: 'slowRead'; readonly lane: number; readonly ms: number }
  /** The database is not available. The relay tries again. */
  | { readonly kind: 'storeUnavailable'; readonly reason: string }
  /** The database is available again. */
  | { readonly kind: 'storeAvailable' }
  /** Whether the relay gets notifications about new messages. Without them it finds messages by polling. */
  | { readonly kind: 'bell'; readonly hearing: boolean; readonly reason?: string | undefined }
