/**
 * The part for `once.admin.bulk` on MongoDB. Loaded at its first use.
 *
 * Each act reads and writes in one transaction, so it conflicts with a consumer or relay that takes the message meanwhile.
 *
 * @module
 */

import { type BulkStore, RELAY_MARGIN_MS, setAsideError } from '../../../../../contracts/store/admin/bulk.ts'
import type { Act } from '../../../../../contracts/store/admin-act.ts'
import { isRedriveFor } from '../../../../../domain/inbox/fallback/redrive-reason.ts'
import { randomUUID } from '../../../../../shared/crypto.ts'
import { SHARING_FORMAT, type WaitingDocument } from '../../../documents/documents.ts'
import { withEvent } from '../../../documents/rows.ts'
import type { Holding } from '../../../documents/waiting-and-quarantine.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { refuseNewerFormat } from '../../connection/errors.ts'
import type { Document } from '../../driver-types.ts'
import { QUARANTINE, type Stored, WAITING } from '../../inbox/documents.ts'
import { inAct } from '../../job/short-transactions.ts'
import { BY, IS_PARKED_OR_QUARANTINED, LANES, MESSAGE_FORMAT } from '../../outbox/documents.ts'
import { WITHOUT_CONTENT } from '../../outbox/parking.ts'
import type { OutboxCalls } from '../../outbox/snapshot-calls.ts'
import { audit } from '../../schema/audit-log-documents.ts'
import { hold } from '../repair/undo-checks.ts'
import { pageOf } from './pages.ts'

export function mongoBulk(calls: OutboxCalls, holding: Pick<Holding, 'removeHeld'>): BulkStore {
  const { database } = calls
  return {
    page: (shelf, page) => pageOf(calls, shelf, page),
    redriveWaiting: (ids, by) =>
      changeFreeRows(database, 'inbox.redrive', ids, by, (row, now) => {
        if (row.reason !== 'failed' || row.history.some(isRedriveFor(by.reason))) return undefined
        const history = withEvent(row.history, now.getTime(), { event: 'redriven', by: by.actor, reason: by.reason })
        return { attempts: 0, dueAt: now, history }
      }),
    async setAside(box, ids, by) {
      if (box === 'outbox') return await quarantineEvents(calls, ids, by)
      const lastError = setAsideError(by.reason)
      // The first step of a row that leaves (../../../documents/waiting-messages.ts).
      const leaving = { key: null, shelf: 'claimed', reason: 'claimed', lastError }
      const decided = await changeFreeRows(database, 'inbox.quarantine', ids, by, ({ key }, now) => {
        // A poll finishes the move only if this call dies. A second mover could write the entry again after its discard.
        const dueAt = new Date(now.getTime() + database.answerTimeoutMs)
        return { ...leaving, dueAt, leaving: { key, reason: 'refused' } }
      })
      if (decided === 'busy') return decided
      // Also rows that an earlier call has decided on before it died.
      for (const id of ids) await holding.removeHeld('waiting', id, (row) => row.leaving !== null)
      const filter = { markId: { $in: ids }, lastError }
      const entries = await database.run('reading quarantined messages', () =>
        database
          .collection(QUARANTINE)
          .find(filter, { hint: 'mark', projection: { _id: 1 } })
          .toArray(),
      )
      return entries.map(({ _id }) => _id)
    },
  }
}

/** Sets members of the waiting rows that no consumer holds, and returns their ids. */
async function changeFreeRows(
  database: MongoDatabase,
  act: string,
  ids: readonly string[],
  { actor, reason }: Act,
  membersOf: (row: Stored<WaitingDocument>, now: Date) => Document | undefined,
): Promise<string[] | 'busy'> {
  const now = await database.now()
  return await inAct(database, 'changing waiting messages', async (session) => {
    const waiting = database.collection(WAITING)
    const options = { session, projection: { transport: 0, body: 0 } }
    const changed: Stored<WaitingDocument>[] = []
    const free = { _id: { $in: ids }, owner: null, leaving: null, reason: { $ne: 'quarantined' } }
    for (const row of await waiting.find(free, options).toArray()) {
      refuseNewerFormat('A waiting message', row, SHARING_FORMAT)
      const members = membersOf(row, now)
      if (members === undefined) continue
      await waiting.updateOne({ _id: row._id }, { $set: { ...members, version: randomUUID() } }, { session })
      changed.push(row)
    }
    const entries = changed.map(({ _id, consumer, reason: was, attempts, messageId }) => {
      return { act, subject: `${consumer}/${_id}`, actor, reason, detail: JSON.stringify({ was, attempts, messageId }) }
    })
    await audit(database, session, entries)
    return changed.map(({ _id }) => _id)
  })
}

function quarantineEvents(calls: OutboxCalls, ids: readonly string[], { actor, reason }: Act) {
  const { database } = calls
  return inAct(database, 'quarantining messages', async (session) => {
    const filter = { ...IS_PARKED_OR_QUARANTINED, id: { $in: ids }, state: 'parked' }
    const parked = await calls.messages.find(filter, { session, hint: BY.id, projection: WITHOUT_CONTENT }).toArray()
    const numbers = [...new Set(parked.map(({ lane }) => lane))]
    // A relay reads due messages without a lock. While the lanes are held, none can take a lane or make a message due.
    for (const _id of numbers) await hold({ database, session }, LANES, { _id })
    const now = await database.now()
    const owned = { _id: { $in: numbers }, owner: { $ne: null }, leaseUntil: { $gt: now } }
    const running = new Set((await calls.lanes.find(owned, { session }).toArray()).map(({ _id }) => _id))
    const free = parked.filter(
      ({ lane, nextAt }) => !running.has(lane) || !nextAt || nextAt.getTime() > now.getTime() + RELAY_MARGIN_MS,
    )
    for (const message of free) {
      refuseNewerFormat(`Message ${message.id}`, message, MESSAGE_FORMAT)
      const { _id, lane, parkedAt, attempts, lastError } = message
      const history = JSON.stringify({ parked: { parkedAt, attempts, lastError } })
      const $set = {
        state: 'quarantined',
        reason: 'invalid',
        lastError: setAsideError(reason),
        quarantinedAt: now,
        history,
      }
      await calls.messages.updateOne({ _id, lane }, { $set, $unset: { parkedAt: 1, nextAt: 1 } }, { session })
    }
    const entries = free.map(({ id, reason: was }) => {
      return { act: 'outbox.quarantine', subject: id, actor, reason, detail: JSON.stringify({ was }) }
    })
    await audit(database, session, entries)
    return free.map(({ id }) => id)
  })
}
