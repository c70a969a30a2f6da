/**
 * The documents that the store writes into the application's container. Each has the member `effectivelyOnce`, with its
 * format. Instants are milliseconds since 1970 by the store's clock, and bytes are base64.
 *
 * @module
 */

import type { OutboxRow } from '../../../contracts/store/outbox/outbox-store.ts'
import type { StoredFingerprint } from '../../../fingerprint/stored.ts'
import { OnceError } from '../../../shared/errors.ts'

/** The format of all documents in both containers, except those of the shared holding. */
export const FORMAT = 1
/** The ids of our documents in the application's container begin with this. */
export const ID_PREFIX = 'effectively-once.'
/** The `ttl` of a document that must stay, whatever the container's default is. */
export const NEVER = -1
const TTL_SECONDS_MAX = 2_147_483_647

/** A document as the service returns it. */
export interface Stored<Own = Stamp> {
  readonly id: string
  readonly _etag: string
  readonly effectivelyOnce?: Own | undefined
  readonly [member: string]: unknown
}

/** Goes first in a batch. Its token shows whose batch was committed. Alone, it is the receipt of a request without a key. */
export interface Stamp {
  readonly format: number
  readonly token: string
}

export interface RecordStamp extends Stamp {
  readonly scope: string
  readonly state: 'succeeded' | 'rejected'
  readonly fingerprint: Omit<StoredFingerprint, 'value' | 'memberDigests'> & {
    readonly value: string
    readonly memberDigests?: string | undefined
  }
  readonly outcomeVersion: number
  readonly outcome: string | null
  readonly expiresAtMs: number
  readonly response?: { readonly bytes: string; readonly expiresAtMs: number } | undefined
}

export interface MarkStamp extends Stamp {
  readonly id: string
  readonly consumer: string
  readonly messageId: string
  readonly fingerprint: string
  readonly memberDigests?: string | undefined
  /** Absent in a document of the application, whose mark lasts as long as it does. */
  readonly expiresAtMs?: number | undefined
  readonly result?: string | undefined
}

/** The highest version that `ifNewer` has seen, in decimal digits. */
export interface EntityVersion {
  readonly format: number
  readonly version: string
}

/** All messages of one commit, because the change feed has no order inside a batch. An update would change its place. */
export interface Messages {
  readonly format: number
  readonly createdAtMs: number
  readonly rows: readonly OutboxRow[]
}

export function idOf(kind: 'record' | 'receipt' | 'mark' | 'version' | 'messages', id: string): string {
  return `${ID_PREFIX}${kind}.${id}`
}

export function ttlOf(ms: number): number {
  return Math.min(TTL_SECONDS_MAX, Math.ceil(ms / 1_000))
}

/** @throws {OnceError} SCHEMA_NEWER. */
export function readable<Own extends { readonly format: number } | undefined>(own: Own): Own {
  if (own === undefined || !(own.format > FORMAT)) return own
  throw new OnceError('SCHEMA_NEWER', `A document has the format ${own.format}, and this release reads ${FORMAT}`)
}

export function bytesOf(text: string): Uint8Array {
  return Buffer.from(text, 'base64')
}
