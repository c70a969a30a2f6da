/**
 * Undo of the acts on messages, and the redrives that would achieve nothing.
 *
 * @module
 */

import type { Futility } from '../../../../../contracts/store/admin/repair.ts'
import { randomUUID } from '../../../../../shared/crypto.ts'
import { base64 } from '../../../documents/rows.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import type { Document } from '../../driver-types.ts'
import { type FormerEntry, MARKS, QUARANTINE, WAITING } from '../../inbox/documents.ts'
import { BY, type FormerMessage, IS_PARKED_OR_QUARANTINED, LANES, MESSAGES } from '../../outbox/documents.ts'
import type { UndoDocument } from '../../schema/undo-documents.ts'
import { hold, type UndoDecision, type Undoing } from './undo-checks.ts'

const CHECKING = 'checking messages before a redrive'

export async function undoOnEvent(
  undoing: Undoing,
  { act, former }: UndoDocument<FormerMessage>,
): Promise<UndoDecision> {
  const { database, session } = undoing
  const { message, idleFence, follower } = former
  const { _id, lane } = message
  const messages = database.collection(MESSAGES)
  // A relay reads without a lock, so any relay that has owned the lane since the act may have sent the message.
  const wasIdle = (await database.collection(LANES).findOne({ _id: lane }, { session }))?.fence === idleFence
  const restoring = (restore: () => Promise<unknown>) => () => hold(undoing, LANES, { _id: lane }).then(restore)
  if (act === 'outbox.redrive') {
    const present = wasIdle
      ? await messages.findOne({ _id, lane, state: { $in: ['pending', 'parked'] } }, { session })
      : null
    if (present === null) return 'relayed'
    const { payload, headers } = present
    return restoring(() => messages.replaceOne({ _id, lane }, { ...message, payload, headers }, { session }))
  }
  if (message.stopsKey === true && message.orderingKey !== null) {
    const waits = { lane, state: 'parked', seq: follower, nextAt: null }
    // Without a follower that kept the key stopped, published messages may have left no trace.
    const isFirst = follower === null ? wasIdle : (await messages.findOne(waits, { session, hint: BY.place })) !== null
    if (!isFirst) return 'overtaken'
  }
  return restoring(() => messages.insertOne(message, { session }))
}

export async function undoOnDelivery(
  undoing: Undoing,
  { act, at, former }: UndoDocument<FormerEntry>,
): Promise<UndoDecision> {
  const { database, session } = undoing
  const { entry, handledAt } = former
  const { markId, fingerprint, messageId } = entry
  const [entries, waiting] = [database.collection(QUARANTINE), database.collection(WAITING)]
  const exists = async (filter: Document) =>
    (await entries.findOne(filter, { session, projection: { _id: 1 } })) !== null
  // The act is audited before it takes effect, and its process may have died in between.
  if (await exists({ _id: entry._id })) return 'notFound'
  const mark = await database.collection(MARKS).findOne({ _id: markId }, { session, projection: { handledAt: 1 } })
  if (mark !== null && mark.handledAt.getTime() !== handledAt?.getTime()) return 'consumed'
  const row = await waiting.findOne({ _id: markId }, { session })
  if (act === 'inbox.redrive') {
    const isUntouched =
      row?.reason === 'redriven' && row.attempts === 0 && row.owner === null && row.fingerprint === fingerprint
    if (!isUntouched) return 'consumed'
    // A row that is older than the entry has stopped its key, and does so again.
    if (row.key !== null && row.receivedAt <= entry.quarantinedAt) {
      const { transport, body, pieces, key } = row
      const stopping = { reason: 'quarantined', shelf: 'quarantined' }
      // Two documents cannot own the same pieces, so the end of a move copies them into a new entry.
      const moving = { leaving: { key, reason: entry.reason, stopsKey: true }, shelf: 'claimed', reason: 'claimed' }
      const members = { ...(pieces === null ? stopping : moving), attempts: entry.attempts, history: entry.history }
      return async () => {
        await waiting.updateOne({ _id: markId }, { $set: { ...members, version: randomUUID() } }, { session })
        if (pieces === null)
          await entries.insertOne({ ...entry, transport, body, pieces, version: randomUUID() }, { session })
      }
    }
    return async () => {
      const { transport, body, pieces, key } = row
      // The first step of a row that leaves (../../../documents/waiting-messages.ts). The entry takes its pieces over.
      const leaving = { leaving: { key, reason: null }, key: null, shelf: 'claimed', reason: 'claimed', pieces: null }
      await waiting.updateOne({ _id: markId }, { $set: { ...leaving, version: randomUUID() } }, { session })
      await entries.insertOne({ ...entry, transport, body, pieces, version: randomUUID() }, { session })
    }
  }
  // No copy is kept of a body that is too large for one document.
  if (entry.pieces !== null) return 'notFound'
  if ((row !== null && row.receivedAt > at) || (messageId !== null && (await exists({ markId, fingerprint }))))
    return 'consumed'
  // Without its mark, a redrive would apply the message a second time.
  if (mark === null && handledAt !== null) return 'forgotten'
  return async () => {
    await hold(undoing, MARKS, { _id: markId })
    await entries.insertOne({ ...entry, version: randomUUID() }, { session })
  }
}

/** A parked message is not sent before the first one of its key. */
export async function futileEvents(database: MongoDatabase, ids: readonly string[]): Promise<Map<string, Futility>> {
  const messages = database.collection(MESSAGES)
  const projection = { id: 1, lane: 1, orderingKey: 1 }
  const filter = { ...IS_PARKED_OR_QUARANTINED, id: { $in: ids }, state: 'parked', stopsKey: true }
  const parked = await database.run(CHECKING, () => messages.find(filter, { hint: BY.id, projection }).toArray())
  const futile = new Map<string, Futility>()
  for (const { id, lane, orderingKey } of parked) {
    const options = { hint: BY.key, sort: { seq: 1 }, projection }
    const first = await database.run(CHECKING, () => messages.findOne({ lane, orderingKey, stopsKey: true }, options))
    if (first !== null && !ids.includes(first.id)) futile.set(id, 'behind')
  }
  return futile
}

/** The mark would send these messages straight back to quarantine. */
export function futileEntries(database: MongoDatabase, ids: readonly string[]): Promise<Map<string, Futility>> {
  return database.run(CHECKING, async () => {
    const projection = { markId: 1, fingerprint: 1, expiresAt: 1 }
    const entries = await database
      .collection(QUARANTINE)
      .find({ _id: { $in: ids } }, { projection })
      .toArray()
    const markIds = entries.map(({ markId }) => markId)
    const marks = await database
      .collection(MARKS)
      .find({ _id: { $in: markIds } }, { projection })
      .toArray()
    const now = await database.now()
    const futile = new Map<string, Futility>()
    for (const { _id, markId, fingerprint } of entries) {
      const mark = marks.find((one) => one._id === markId)
      if (mark === undefined) continue
      if (base64(mark.fingerprint) !== fingerprint) futile.set(_id, 'mismatch')
      else if (mark.expiresAt <= now) futile.set(_id, 'needsOverride')
    }
    return futile
  })
}
