/**
 * Repairs on MongoDB. The parts keep the former state in the transaction of each act, and an undo compares and restores it in one
 * transaction with its audit entry.
 *
 * @module
 */

import {
  type RepairStore,
  UNDO_MS,
  type UndoAnswer,
  type UndoableMessageAct,
} from '../../../../../contracts/store/admin/repair.ts'
import type { Act } from '../../../../../contracts/store/admin-act.ts'
import type { PurgeBatch, Purged } from '../../../../../contracts/store/purge.ts'
import type { Holding } from '../../../documents/waiting-and-quarantine.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { refuseNewerFormat } from '../../connection/errors.ts'
import { NOW } from '../../connection/expressions.ts'
import type { Document, MongoSession } from '../../driver-types.ts'
import type { FormerEntry } from '../../inbox/documents.ts'
import { inAct } from '../../job/short-transactions.ts'
import { type FinishedDocument, OPERATION_FORMAT, OPERATIONS } from '../../operation/documents.ts'
import { audit } from '../../schema/audit-log-documents.ts'
import { UNDO, UNDO_FORMAT, type UndoDocument } from '../../schema/undo-documents.ts'
import type { TransactionHost } from '../../transaction/transaction.ts'
import { inBatches } from '../batches.ts'
import { removeOrphanedPieces } from '../orphaned-pieces.ts'
import { settleOperations } from './settle-operations.ts'
import type { Obstacle, UndoDecision, Undoing } from './undo-checks.ts'
import { futileEntries, futileEvents, undoOnDelivery, undoOnEvent } from './undo-message-repairs.ts'

type Undo = readonly [
  judge: (undoing: Undoing, kept: UndoDocument<never>) => Promise<UndoDecision>,
  afterErasure: Obstacle,
]

const UNDOS: Readonly<Record<UndoableMessageAct, Undo>> = {
  'outbox.redrive': [undoOnEvent, 'relayed'],
  'outbox.discard': [undoOnEvent, 'notFound'],
  'inbox.redrive': [undoOnDelivery, 'consumed'],
  'inbox.discard': [undoOnDelivery, 'notFound'],
}

export function mongoRepairs(host: TransactionHost, holding: Pick<Holding, 'removeHeld'>): RepairStore {
  const { database } = host
  return {
    futile: (box, ids) => (box === 'outbox' ? futileEvents : futileEntries)(database, ids),
    async undo(act, subject, by) {
      const undone = await inAct(database, 'undoing an act', (session) => undo({ database, session }, act, subject, by))
      if (typeof undone === 'string') return undone
      if (act === 'inbox.redrive') {
        const { markId } = (undone.former as FormerEntry).entry
        // The undo has committed. If this fails, the consumer's next poll removes the row.
        await holding.removeHeld('waiting', markId, ({ leaving }) => leaving !== null).catch(() => {})
      }
      return 'undone'
    },
    async provisional(id) {
      const filter = { _id: id, provisional: true, $expr: { $gt: ['$expiresAt', NOW] } }
      const found = await database.run('looking at an operation', () =>
        database
          .collection(OPERATIONS)
          .findOne<FinishedDocument>(filter, { projection: { format: 1, scope: 1, state: 1 } }),
      )
      if (found === null) return undefined
      refuseNewerFormat('The record', found, OPERATION_FORMAT)
      return { scope: found.scope, state: found.state }
    },
    erase: (box, ids, act) =>
      database.transaction('erasing discarded messages', (session) =>
        eraseCopies(database, session, { subject: { $in: ids }, act: `${box}.discard` }, act),
      ),
    purge: (batch) => purge(database, batch),
  }
}

/** Returns the act if it has taken it back. */
async function undo(
  undoing: Undoing,
  act: UndoableMessageAct,
  subject: string,
  by: Act | undefined,
): Promise<UndoDocument | UndoAnswer> {
  const { database, session } = undoing
  const acts = database.collection(UNDO)
  const recent = { subject, act, $expr: { $gt: ['$at', { $subtract: [NOW, UNDO_MS] }] } }
  const kept = await acts.findOne(recent, { session, sort: { at: -1 } })
  if (kept === null) return 'notFound'
  refuseNewerFormat('The state before the act', kept, UNDO_FORMAT)
  const [judge, afterErasure] = UNDOS[act]
  const restore = kept.former === null ? afterErasure : await judge(undoing, kept as UndoDocument<never>)
  if (typeof restore === 'string') return restore
  if (by === undefined) return 'undone'
  await restore()
  await acts.deleteOne({ _id: kept._id }, { session })
  await audit(database, session, [{ act: `${act}.undo`, subject, actor: by.actor, reason: by.reason }])
  return kept
}

/** Removes copies of discarded messages, and returns their ids. Throws the driver's errors. */
export async function eraseCopies(
  database: MongoDatabase,
  session: MongoSession,
  filter: Document,
  { actor, reason }: Act,
): Promise<string[]> {
  const acts = database.collection(UNDO)
  const copies = await acts.find(filter, { session, projection: { act: 1, subject: 1 } }).toArray()
  await acts.deleteMany({ _id: { $in: copies.map(({ _id }) => _id) } }, { session })
  const entries = copies.map(({ act, subject }) => ({ act: act.replace('.discard', '.erase'), subject, actor, reason }))
  await audit(database, session, entries)
  return copies.map(({ subject }) => subject)
}

async function purge(database: MongoDatabase, { graceMs, limit, after }: PurgeBatch): Promise<Purged> {
  const doing = 'purging the states before acts'
  if (after === undefined) await removeOrphanedPieces(database)
  const acts = database.collection(UNDO)
  const at = { $gte: new Date(Number(after ?? 0)), $lte: new Date((await database.now()).getTime() - graceMs) }
  const options = { sort: { at: 1 }, limit, projection: { at: 1, operation: 1 } }
  const due = await database.run(doing, () => acts.find({ at }, options).toArray())
  const { done } = await inBatches(database, doing, due, async (group, session) => {
    const { deletedCount } = await acts.deleteMany({ _id: { $in: group.map(({ _id }) => _id) } }, { session })
    const operations = group.flatMap(({ operation }) => operation ?? [])
    if (operations.length > 0) await settleOperations({ database, session }, operations)
    return [deletedCount]
  })
  const removed = done.reduce((sum, count) => sum + count, 0)
  const lastMs = due[limit - 1]?.at.getTime()
  // A batch of nothing but held documents must not be read again and again.
  return { removed, after: lastMs === undefined ? undefined : String(removed === 0 ? lastMs + 1 : lastMs) }
}
