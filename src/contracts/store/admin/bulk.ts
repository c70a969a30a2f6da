/**
 * Store contract, bulk: pages of unfinished rows for `once.admin.bulk`, and the acts on messages that still wait.
 *
 * The store filters nothing for an act, so a page costs the same however few rows the operator means.
 *
 * @module
 */

import type { Act } from '../admin-act.ts'
import type { Box } from './repair.ts'

/** The first three hold operations. The quarantine of the inbox is paged by `InboxStore.listQuarantine`. */
export type BulkShelf = 'parked' | 'unknown' | 'processing' | 'outboxQuarantine' | 'outboxParked' | 'inboxWaiting'

/** The last error of a message that `setAside` has moved. After a crash, the next discard with this reason recognises it. */
export const setAsideError = (reason: string): string =>
  `An operator began to discard it while it was waiting: ${reason}`

export interface BulkRow {
  /** Of the operation, of the message in the outbox, or of the waiting row. */
  readonly id: string
  /** The `after` of the next page. It stays valid if the row leaves. */
  readonly position: string
  /** The kind of job, or the topic. */
  readonly name: string | null
  /** Of an operation: JSON text. Without it, a filter with a scope is refused. */
  readonly scope?: string | undefined
  readonly type?: string | undefined
  readonly consumer?: string | undefined
  readonly messageId?: string | undefined
  /** The stored reason of a message. An operation has `cancelled`, `failed` after a failure or crashes, or else `none`. */
  readonly reason: string
  readonly lastError: string | null
  /** The file and line of the last error. Set by `once.admin`. */
  readonly place?: string | undefined
  /** Of a quarantined message that stops its ordering key: the later messages that wait for it. Set by `once.admin`. */
  readonly waitingBehind?: number | undefined
  /** When it was quarantined, or else created. */
  readonly sinceMs: number
  /** Of an operation, for `ifVersion`. */
  readonly version?: string | undefined
  /** It was redriven with the reason that the page names. */
  readonly wasRedriven: boolean
}

/** The reason of a page that is only shown. Its rows need neither `version` nor `wasRedriven`. */
export const NO_ACT = ''

export interface BulkPage {
  readonly after: string | undefined
  readonly limit: number
  readonly reason: string
  /** In the inbox, the store may leave out the rows of other consumers. */
  readonly consumer?: string | undefined
  /** The store may leave out the jobs of other kinds. */
  readonly kind?: string | undefined
  /** The store may leave out the jobs that have not failed. */
  readonly isFailed?: boolean | undefined
}

/** A parked message must have this long until its next attempt, or a running relay may already be reading it. */
export const RELAY_MARGIN_MS = 500

export interface BulkStore {
  /** Messages of one ordering key come in their order. */
  page(shelf: BulkShelf, page: BulkPage): Promise<readonly BulkRow[]>
  /**
   * Makes failed rows of the inbox due with new attempts, and returns their ids. Leaves out a row that has an owner, or
   * was redriven with this reason. Audited.
   */
  redriveWaiting(ids: readonly string[], act: Act): Promise<readonly string[] | 'busy'>
  /**
   * Moves waiting messages to the quarantine, where a message of the outbox stops its key. Leaves out those that a consumer
   * holds, and those that a relay may be sending. Audited.
   *
   * @returns Their ids in the quarantine.
   */
  setAside(box: Box, ids: readonly string[], act: Act): Promise<readonly string[] | 'busy'>
}
