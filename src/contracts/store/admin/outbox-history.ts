/**
 * Store contract, history of the outbox: lists published events, and returns them to the outbox.
 *
 * @module
 */

import type { Act } from '../admin-act.ts'

export interface HistoryQuestion {
  readonly ids: readonly string[] | undefined
  readonly topic: string | undefined
  /** The period of `createdAtMs`, without its end. */
  readonly fromMs: number
  readonly toMs: number
  /** The reason that `isResent` asks about. */
  readonly reason: string | undefined
  /** The last row of the previous page. */
  readonly after: HistoryRow | undefined
  readonly limit: number
}

export interface HistoryRow {
  /** Means something only to the store. */
  readonly place: string
  readonly id: string
  readonly topic: string
  readonly orderingKey: string | null
  /** As in `OutboxRow`, or `erased`. */
  readonly encoding: string
  readonly createdAtMs: number
  readonly publishedAtMs: number
  /** The audit log says that it was sent again for this reason. */
  readonly isResent: boolean
}

export interface HistoryStore {
  /** The events of one ordering key come in the order in which they were added. A call may read the whole history. */
  page(question: HistoryQuestion): Promise<readonly HistoryRow[]>
  /** By `place`. A row that has left the history is missing. */
  payloads(rows: readonly HistoryRow[]): Promise<ReadonlyMap<string, string>>
  /**
   * Moves rows to the outbox in their order, with id, headers and `createdAtMs`, and audits each in the same transaction. It
   * leaves out those that are gone, erased or resent for this reason, also if that happens at the same time. (I16)
   *
   * @returns The places of the moved rows.
   */
  resend(rows: readonly HistoryRow[], act: Act): Promise<readonly string[] | 'busy'>
}
