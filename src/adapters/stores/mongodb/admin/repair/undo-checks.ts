/**
 * Undo checks: the judgement of one act, inside the transaction that may take it back.
 *
 * @module
 */

import type { UndoAnswer } from '../../../../../contracts/store/admin/repair.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import type { Document, MongoSession } from '../../driver-types.ts'
import type { CollectionDeclaration } from '../../schema/collection-declaration.ts'

export interface Undoing {
  readonly database: MongoDatabase
  readonly session: MongoSession
}

export type Obstacle = Exclude<UndoAnswer, 'undone'>

/** The obstacle, or the function that restores the state before the act. */
export type UndoDecision = Obstacle | (() => Promise<unknown>)

/** Only writes conflict. So a document on which the verdict rests is written, and ends as it was. */
export async function hold(
  { database, session }: Undoing,
  collection: CollectionDeclaration,
  filter: Document,
): Promise<void> {
  const writes = [{ $set: { held: true } }, { $unset: { held: '' } }].map((update) => ({
    updateOne: { filter, update },
  }))
  await database.collection(collection).bulkWrite(writes, { session })
}
