/**
 * Audit log documents: one document for each act of an operator, written in the transaction of the act where it has one.
 *
 * @module
 */

import type { Act } from '../../../../contracts/store/admin-act.ts'
import { randomUUID } from '../../../../shared/crypto.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { literals, NOW } from '../connection/expressions.ts'
import type { MongoSession } from '../driver-types.ts'
import { type CollectionDeclaration, PREFIX } from './collection-declaration.ts'

export const AUDIT_FORMAT = 1

export interface AuditDocument extends Act {
  readonly _id: string
  readonly format: number
  readonly at: Date
  /** Orders the acts of one process within a millisecond. */
  readonly position: number
  /** The same words as in PostgreSQL's table `audit`. */
  readonly act: string
  readonly subject: string
  /** JSON: what was there before. */
  readonly detail: string
}

/** Oldest first. */
export const AUDIT_ORDER = { at: 1, position: 1 } as const

export const AUDIT: CollectionDeclaration<AuditDocument> = {
  name: `${PREFIX}audit`,
  indexes: [
    { name: 'order', key: AUDIT_ORDER },
    { name: 'subject', key: { subject: 1 } },
  ],
}

export interface AuditEntry extends Act {
  /** For an act that may be repeated, and looks for its document first. Default: a new UUID. */
  readonly id?: string | undefined
  readonly act: string
  readonly subject: string
  readonly detail?: string | undefined
}

let position = 0

/** Throws the driver's errors, so call it inside `database.transaction` or `database.run`. */
export async function audit(
  database: MongoDatabase,
  session: MongoSession | undefined,
  entries: readonly AuditEntry[],
): Promise<void> {
  if (entries.length === 0) return
  const writes = entries.map(({ id = randomUUID(), act, subject, actor, reason, detail = '{}' }) => {
    position += 1
    const fields = literals({ format: AUDIT_FORMAT, position, act, subject, actor, reason, detail })
    return { updateOne: { filter: { _id: id }, update: [{ $set: { ...fields, at: NOW } }], upsert: true } }
  })
  await database.collection(AUDIT).bulkWrite(writes, { session })
}
