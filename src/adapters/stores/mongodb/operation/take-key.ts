/**
 * Take key: the gate. It writes the operation's document inside a transaction, so a second attempt conflicts at once. (I1, I4)
 *
 * @module
 */

import type { MongoDatabase } from '../connection/call-runner.ts'
import { literals, NOW } from '../connection/expressions.ts'
import type { Document, MongoSession } from '../driver-types.ts'
import { HOLDS_KEY, type LeasedParts, OPERATION_FORMAT, OPERATIONS } from './documents.ts'

const BEFORE = { holdsKey: HOLDS_KEY, wasLeased: { $gt: ['$job', null] } }

/**
 * Writes a document with these fields unless a live one holds the key; an expired one is replaced. Throws the driver's
 * `conflict` if another open transaction has the key, which rolls this one back.
 *
 * @param fields - Expressions, as in `$set`.
 */
export async function takeKey(
  database: MongoDatabase,
  leased: LeasedParts | undefined,
  session: MongoSession,
  id: string,
  fields: Document,
): Promise<'taken' | 'held'> {
  const update = [{ $replaceWith: { $cond: [HOLDS_KEY, '$$ROOT', { _id: '$_id', ...fields }] } }]
  const before = await database
    .collection(OPERATIONS)
    .findOneAndUpdate<{ holdsKey: boolean; wasLeased: boolean }>({ _id: id }, update, {
      session,
      upsert: true,
      projection: BEFORE,
    })
  if (before?.holdsKey === true) return 'held'
  if (before?.wasLeased === true) await leased?.remove([id], session)
  return 'taken'
}

/** The fields of a `ClaimDocument`. */
export function claimFields(token: string): Document {
  return { ...literals({ format: OPERATION_FORMAT, token }), purgeAt: NOW }
}

/** Claims that only stand for locks. Their transaction deletes them, or never commits. */
export function insertClaims(database: MongoDatabase, ids: readonly string[], session: MongoSession): Promise<unknown> {
  const claims = ids.map((_id) => ({ _id, format: OPERATION_FORMAT, token: '' }))
  return database.collection(OPERATIONS).insertMany(claims, { session })
}
