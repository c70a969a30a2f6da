/**
 * The stored documents of waiting and quarantine, the same on every document store.
 *
 * All members are JSON values, except `Content.body`. An absent value is null. Instants are milliseconds since 1970 by the
 * store's clock.
 *
 * @module
 */

import type { InboxQuarantineReason, WaitingReason } from '../../../contracts/store/inbox/inbox-store.ts'

/** The format of the documents in this file. */
export const HOLDING_FORMAT = 1
/** That of a waiting row with a shared body. A release refuses to work on a higher one. */
export const SHARING_FORMAT = 2

/** The members that waiting and quarantined messages share. */
export interface HeldMessage {
  readonly format: number
  readonly id: string
  readonly consumer: string
  readonly source: string
  /** The partition of the message's mark, on a store that has partitions. */
  readonly partition: string | null
  /** Base64. */
  readonly fingerprint: string
  /** Base64. */
  readonly memberDigests: string | null
  readonly queue: string
  readonly topic: string
  readonly type: string | null
  readonly contentType: string | null
  readonly orderingKey: string | null
  readonly sentAtMs: number | null
  readonly attempts: number
  readonly lastError: string | null
  readonly history: readonly object[]
  readonly receivedAtMs: number
  /**
   * Set if the body continues in the pieces `${id}.0` to `${id}.${count - 1}`. A shared body is `${id}.0` alone. Its count is 0,
   * because the counted pieces are removed with the row.
   */
  readonly pieces: { readonly id: string; readonly count: number; readonly isShared?: true } | null
}

/**
 * Where a poll finds a waiting row. It follows from the row's other members, except `blocked`.
 * - `ready`, `no-handler`: without an owner.
 * - `claimed`: it has an owner, or it is leaving.
 * - `blocked`: a poll found an earlier row of its key. Polls skip it until that row leaves.
 * - `quarantined`: it only stops its key. Polls never read it.
 */
export type Shelf = 'ready' | 'no-handler' | 'claimed' | 'blocked' | 'quarantined'

/** A waiting row. Its id is that of the mark. */
export interface WaitingDocument extends HeldMessage {
  readonly messageId: string
  /** Order of arrival. It is higher than that of each row of its key that was stored before. */
  readonly seq: number
  /** A hash of consumer and ordering key. Null without an ordering key, and while the row is set aside or leaving that key. */
  readonly key: string | null
  readonly shelf: Shelf
  readonly reason: WaitingReason
  /** For a claimed row: the end of its lease. */
  readonly dueAtMs: number
  readonly owner: string | null
  readonly override: boolean
  /** The row is settled. Any process may finish the move: into quarantine if `reason` is set, otherwise away. */
  readonly leaving: {
    readonly key: string | null
    readonly reason: InboxQuarantineReason | null
    /** The quarantine gets a copy, and the row stays. */
    readonly stopsKey?: boolean
  } | null
}

/** A quarantined message. Its id is a number of 16 digits that rises with time, so ids sort as texts. */
export interface QuarantineDocument extends HeldMessage {
  readonly markId: string
  readonly messageId: string | null
  readonly reason: InboxQuarantineReason
  readonly quarantinedAtMs: number
  /** An operator's act that has begun. It stays here if its process dies, and the next act finishes it. */
  readonly act: BegunAct | null
}

export interface BegunAct {
  /** A UUID, the same for each try to finish the act. */
  readonly id: string
  readonly name: 'inbox.redrive' | 'inbox.discard'
  readonly actor: string
  readonly reason: string
  readonly override: boolean
}

/** A further part of a body that is too large for one document, or a shared body. Its `transport` is empty. */
export interface PieceDocument {
  readonly format: number
  readonly id: string
  /** Of a shared body: the ids of the waiting rows that still need it. */
  readonly rows?: readonly string[]
}

/** The large members, which each of the documents above has in the store. They never change, and only `getWhole` reads them. */
export interface Content {
  readonly transport: string
  readonly body: Uint8Array
}

export interface DocumentKinds {
  readonly waiting: WaitingDocument
  readonly quarantine: QuarantineDocument
  readonly piece: PieceDocument
}

export type Kind = keyof DocumentKinds
