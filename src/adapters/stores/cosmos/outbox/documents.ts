/**
 * The relay's documents. They share one partition of the second container, so a batch can change a message and compare
 * the lease at once.
 *
 * @module
 */

import type {
  OutboxRow,
  ParkReason,
  PendingRow,
  QuarantineReason,
} from '../../../../contracts/store/outbox/outbox-store.ts'

/** The place of a message. Each move replaces it as a whole. */
export interface Entry extends Pick<PendingRow, 'lane' | 'seq' | 'id' | 'topic' | 'orderingKey' | 'createdAtMs'> {
  readonly state: 'pending' | 'parked' | 'quarantined' | 'published'
  /** When it got its state. */
  readonly sinceMs: number
  readonly attempts: number
  /** When a parked message is due. Absent while it waits for an earlier one of its key. */
  readonly nextAtMs?: number | undefined
  readonly reason?: ParkReason | QuarantineReason | 'behind' | 'redriven' | undefined
  readonly lastError?: string | undefined
  readonly stopsKey?: boolean | undefined
  readonly history?: string | undefined
}

/** `message.SEQ` */
export interface MessageDocument {
  readonly format: number
  readonly entry: Entry
  readonly content: Pick<OutboxRow, 'payload' | 'encoding' | 'contentType' | 'headers'>
}

/** The member `lease` of `lane.NUMBER`. */
export interface Lease {
  readonly lane: number
  readonly owner: string | null
  readonly fence: number
  readonly untilMs: number
  readonly deaths: number
  /** When the message `seq` was claimed alone, once for each ownership. */
  readonly alone: { readonly seq: number; readonly fence: number; readonly claims: readonly number[] } | null
  readonly wanted: { readonly by: string; readonly untilMs: number } | null
}

/** The member `progress` of `feed`. */
export interface FeedProgress {
  /** The resource id of the container that `position` belongs to. */
  readonly container: string
  /** The client's continuation token. Every message before it is copied. */
  readonly position: string | null
  readonly nextSeq: number
  readonly lanes: readonly number[]
  /** For documents after `position`: how many of their messages are copied. */
  readonly copied: Readonly<Record<string, number>>
  /** Id and partition of the documents before `position` that may not be deleted yet. */
  readonly spent: readonly (readonly [string, string])[]
}

export function messageId(seq: number): string {
  return `message.${seq}`
}

/** The same message in another state, without the details of the previous one. */
export function moved(entry: Entry, state: Entry['state'], sinceMs: number, details: Partial<Entry> = {}): Entry {
  const { lane, seq, id, topic, orderingKey, createdAtMs } = entry
  return { lane, seq, id, topic, orderingKey, createdAtMs, state, sinceMs, attempts: 0, ...details }
}

export function rowOf({ entry, content }: MessageDocument): PendingRow {
  const { lane, seq, id, topic, orderingKey, createdAtMs } = entry
  return { lane, seq, id, topic, orderingKey, createdAtMs, ...content }
}
