/**
 * The documents of the inbox: marks, versions, and the shared holding's documents (../../documents) as MongoDB stores them.
 *
 * @module
 */

import type { Content, PieceDocument, QuarantineDocument, WaitingDocument } from '../../documents/documents.ts'
import { BY_ID, type CollectionDeclaration, PREFIX } from '../schema/collection-declaration.ts'

export const MARK_FORMAT = 1
export const VERSION_FORMAT = 1

/** A message that a consumer has applied. Written in the handler's transaction. */
export interface MarkDocument {
  /** The mark's id. */
  readonly _id: string
  readonly format: number
  readonly consumer: string
  readonly source: string
  readonly messageId: string
  readonly fingerprint: Uint8Array
  readonly memberDigests?: Uint8Array | undefined
  /** The text of `keepResults`. */
  readonly result?: string
  readonly handledAt: Date
  readonly expiresAt: Date
}

/** The highest version of an entity that `ifNewer` has seen. */
export interface VersionDocument {
  /** A hash of consumer and entity. */
  readonly _id: string
  readonly format: number
  readonly consumer: string
  readonly entity: string
  /** A 64-bit integer. */
  readonly version: bigint | number
}

/** The instants of the holding, and the names under which they are stored as dates. */
export const INSTANTS = { dueAtMs: 'dueAt', receivedAtMs: 'receivedAt', quarantinedAtMs: 'quarantinedAt' } as const
type Instants = typeof INSTANTS

/** A document of the holding in MongoDB. Remove it with the inbox's `removeHeld`, not with a plain delete. */
export type Stored<Held> = Omit<Held, 'id' | keyof Instants> & {
  readonly [Name in keyof Instants & keyof Held as Instants[Name]]: Date
} & Content & { readonly _id: string; readonly version: string }

/** `former` of the undo documents of `inbox.redrive` and `inbox.discard`, whose subject is the id of the entry. */
export interface FormerEntry {
  /** After a redrive its content is empty, because the waiting row has it. A body in pieces cannot be restored. */
  readonly entry: Stored<QuarantineDocument>
  /** Of the mark with the entry's `markId` before the act; null without one. */
  readonly handledAt: Date | null
}

export const MARKS: CollectionDeclaration<MarkDocument> = {
  name: `${PREFIX}inbox`,
  indexes: [{ name: 'purge', key: { expiresAt: 1, _id: 1 } }],
  shardKey: BY_ID,
}

export const VERSIONS: CollectionDeclaration<VersionDocument> = {
  name: `${PREFIX}inbox_version`,
  indexes: [],
  shardKey: BY_ID,
}

// The next three stay on one shard: every poll asks by consumer, and `_id` must be unique.
export const WAITING: CollectionDeclaration<Stored<WaitingDocument>> = {
  name: `${PREFIX}inbox_waiting`,
  indexes: [
    { name: 'due', key: { consumer: 1, shelf: 1, dueAt: 1 } },
    {
      name: 'due_of_type',
      key: { consumer: 1, type: 1, dueAt: 1 },
      partialFilterExpression: { shelf: 'no-handler' },
    },
    { name: 'key', key: { key: 1, seq: 1 } },
    { name: 'oldest', key: { seq: 1, consumer: 1 } },
  ],
}

export const QUARANTINE: CollectionDeclaration<Stored<QuarantineDocument>> = {
  name: `${PREFIX}inbox_quarantine`,
  indexes: [
    { name: 'mark', key: { markId: 1 } },
    { name: 'consumer', key: { consumer: 1, _id: 1 } },
  ],
}

/** By `storedAt` a purge knows a stray piece from one whose document is on its way. */
export const PIECES: CollectionDeclaration<Stored<PieceDocument> & { readonly storedAt: Date }> = {
  name: `${PREFIX}inbox_piece`,
  indexes: [],
}

export const INBOX_COLLECTIONS: readonly CollectionDeclaration[] = [MARKS, VERSIONS, WAITING, QUARANTINE, PIECES]
