/**
 * Store contract, contents: the stored bodies of a message for an operator, and the audit of acts that change no row.
 *
 * @module
 */

import type { KeptDelivery } from '../inbox/inbox-store.ts'
import type { PendingRow } from '../outbox/outbox-store.ts'

/** A row of the outbox or its history. It may be encrypted. */
export interface SentContent extends Omit<PendingRow, 'lane' | 'seq' | 'orderingKey' | 'createdAtMs'> {
  readonly state: 'waiting' | 'quarantined' | 'published'
}

/** A message that waits for a consumer. It may be encrypted. */
export interface WaitingContent {
  readonly markId: string
  readonly consumer: string
  readonly delivery: KeptDelivery
  readonly lastError?: string | null | undefined
}

export interface ActOnSubjects {
  readonly act: string
  readonly subjects: readonly string[]
  /** Undefined: the database's role. */
  readonly actor: string | undefined
  readonly reason: string
  /** JSON, without users' data. */
  readonly detail: string
}

/** Its searches may read whole tables. */
export interface ContentStore {
  /** @param id - A UUID. */
  sent(id: string, limit: number): Promise<readonly SentContent[]>
  waiting(messageId: string, limit: number): Promise<readonly WaitingContent[]>
  /** The ids of the entries in the quarantine of the inbox. */
  quarantined(messageId: string, limit: number): Promise<readonly string[]>
  /** Writes one entry for each subject, outside any transaction of the application. (I16) */
  audit(act: ActOnSubjects): Promise<void>
}
