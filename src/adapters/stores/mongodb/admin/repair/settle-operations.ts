/**
 * Settle operations: the end of the data that acts on operations and calls have kept for their undo.
 *
 * @module
 */

import { dependentDocuments } from '../../job/dependent-documents.ts'
import { JOBS, STEPS } from '../../job/documents.ts'
import { UNDO } from '../../schema/undo-documents.ts'
import type { Undoing } from './undo-checks.ts'

/** After acts on these operations were purged: an outcome without an undo is final, and a finished call needs no request. */
export async function settleOperations({ database, session }: Undoing, ids: readonly string[]): Promise<void> {
  const records = database.collection(JOBS)
  const kept = await database
    .collection(UNDO)
    .find({ operation: { $in: ids } }, { session, projection: { subject: 1 } })
    .toArray()
  const subjects = kept.map(({ subject }) => subject)
  await records.updateMany(
    { _id: { $in: ids, $nin: subjects }, provisional: true },
    { $unset: { provisional: '' } },
    { session },
  )
  const isFinal = { _id: { $in: ids }, state: { $in: ['succeeded', 'rejected'] }, provisional: { $ne: true } }
  const final = await records.find(isFinal, { session, projection: { _id: 1 } }).toArray()
  await dependentDocuments(database).forgetRequests(
    final.map(({ _id }) => _id),
    session,
  )
  const done = { operation: { $in: ids }, _id: { $nin: subjects }, type: 'effect', state: 'done' }
  await database.collection(STEPS).updateMany(done, { $set: { 'effect.request': 'null' } }, { session })
}
