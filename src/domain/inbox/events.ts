/**
 * Events of a consumer, for logs, metrics and alerts. They contain no payloads, headers or keys.
 *
 * @module
 */

import type { InboxQuarantineReason } from '../../contracts/store/inbox.ts'
import type { ConsumerHealth } from './options.ts'

/** The message of an event. */
interface About {
  readonly consumer: string
  readonly id: string
  readonly source: string
  readonly type: string
}

export type ConsumerEvent =
  /** The message was processed and committed. `stale`: `ifNewer` returned false. */
  | (About & {
      readonly kind: 'applied'
      readonly attempt: number
      readonly outputs: number
      readonly stale: boolean
      readonly durationMs: number
    })
  /** The message was processed before and is skipped. */
  | (About & { readonly kind: 'duplicate' })
  /** The id was used before with other content, so the sender has a fault. The message is in quarantine. Set an alert on this. */
  | (About & { readonly kind: 'mismatch' })
  /**
   * The message waits in the database for its next attempt. `behind`: an earlier message of its key waits, or another
   * process works on this one. `error` is the name or code of the error.
   */
  | (About & {
      readonly kind: 'waiting'
      readonly reason: 'failed' | 'no-handler' | 'behind'
      readonly attempt: number
      readonly dueInMs: number
      readonly error?: string | undefined
    })
  /** The message is in quarantine and waits for a person. `id` is undefined if the message has none. */
  | (Omit<About, 'id'> & {
      readonly kind: 'quarantined'
      readonly id: string | undefined
      readonly reason: InboxQuarantineReason
      readonly attempts: number
      readonly error?: string | undefined
    })
  /** The database did not confirm the commit. If the commit failed, the message is processed again. */
  | (About & { readonly kind: 'unresolved' })
  /** Another process took the message over during the work. This attempt was rolled back. */
  | (About & { readonly kind: 'fenced' })
  /** The database could not store the message. It is tried again. */
  | (About & { readonly kind: 'error'; readonly error: string })
  /** A batch failed and is split, to find the failing message. */
  | { readonly kind: 'split'; readonly consumer: string; readonly size: number; readonly error: string }
  /** The connection was lost. The broker delivers these messages again; `started` of them were being processed. */
  | { readonly kind: 'lost'; readonly consumer: string; readonly count: number; readonly started: number }
  /** Messages were committed but could not be acknowledged. They are delivered again and skipped. */
  | { readonly kind: 'late-ack'; readonly consumer: string; readonly count: number }
  /** Expired message ids were deleted. */
  | { readonly kind: 'purged'; readonly consumer: string; readonly count: number }
  /** The consumer's state changed. */
  | {
      readonly kind: 'state'
      readonly consumer: string
      readonly state: ConsumerHealth['state']
      readonly reason: string | undefined
    }
