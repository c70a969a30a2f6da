/**
 * Stored schedules on MongoDB. Loaded at their first use.
 *
 * No read takes a lock. If another transaction changes a document in between, the write is a conflict, and its work runs again.
 *
 * @module
 */

import {
  DUE_BYTES_MAX,
  type SchedulePage,
  type ScheduleRow,
  type ScheduleStore,
} from '../../../../contracts/store/schedule-rows.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { refuseNewerFormat, refuseTooLarge } from '../connection/errors.ts'
import type { Document, MongoSession, MongoTx } from '../driver-types.ts'
import { inCallersTransaction, noteChange } from '../transaction/callers-transaction.ts'
import { SCHEDULE_FORMAT, SCHEDULES, type ScheduleDocument } from './documents.ts'

const READING = 'reading stored schedules'

export function mongoSchedules(database: MongoDatabase): ScheduleStore<MongoTx> {
  const schedules = () => database.collection(SCHEDULES)
  const nowMs = async () => (await database.now()).getTime()
  const within = <T>(tx: MongoTx, act: (session: MongoSession) => Promise<T>) =>
    inCallersTransaction(database, tx, 'working on stored schedules', act)

  const page = async (wanted: SchedulePage, tx?: MongoTx) => {
    const options = {
      sort: { scope: 1, _id: 1 },
      limit: wanted.limit,
      projection: wanted.withPayload ? {} : { payload: 0 },
    }
    const find = (session?: MongoSession) =>
      schedules()
        .find(filterOf(wanted), { ...options, ...(session && { session }) })
        .toArray()
    return (await (tx === undefined ? database.run(READING, () => find()) : within(tx, find))).map(rowOf)
  }
  return {
    page,
    async firstDue() {
      const options = { sort: { kind: 1, dueAt: 1 }, projection: { _id: 0, kind: 1, dueAt: 1 } }
      const after = (kind: string) => database.run(READING, () => schedules().findOne({ kind: { $gt: kind } }, options))
      const rows = []
      for (let first = await after(''); first !== null; first = await after(first.kind))
        rows.push({ kind: first.kind, dueAtMs: first.dueAt.getTime() })
      return { rows, nowMs: rows.length === 0 ? Number.NaN : await nowMs() }
    },
    async due(kind, limit) {
      const now = await database.now()
      const read = async () => {
        const rows: ScheduleRow[] = []
        let bytes = 0
        for await (const found of schedules().find({ kind, dueAt: { $lte: now } }, { sort: { dueAt: 1 }, limit })) {
          rows.push(rowOf(found))
          bytes += found.payload.length
          if (bytes >= DUE_BYTES_MAX) break
        }
        return rows
      }
      return { rows: await database.run(READING, read), nowMs: now.getTime() }
    },
    listed: (limit) =>
      database.run(READING, () =>
        schedules()
          .find({ isListed: true }, { sort: { dueAt: 1 }, limit, projection: { kind: 1, position: 1 } })
          .toArray(),
      ),
    lockIn: async (tx, id) => ({ rows: await page({ id, limit: 1, withPayload: true }, tx), nowMs: await nowMs() }),
    async putIn(tx, { id, dueAtMs, ...row }) {
      refuseTooLarge('The schedule', [row.payload, row.position])
      const document = { ...row, _id: id, format: SCHEDULE_FORMAT, dueAt: new Date(dueAtMs) }
      await within(tx, (session) => schedules().replaceOne({ _id: id }, document, { session, upsert: true }))
      noteChange(tx)
    },
    moveIn: (tx, moves) =>
      within(tx, async (session) => {
        const ids = { _id: { $in: moves.map(({ id }) => id) } }
        const found = await schedules()
          .find(ids, { session, projection: { token: 1 } })
          .toArray()
        const tokens = new Map(found.map(({ _id, token }) => [_id, token]))
        const current = moves.filter(({ id, from }) => tokens.get(id) === from)
        const writes = current.map(({ id, token, position, isListed, dueAtMs, payload }) => {
          const $set = { token, position, isListed, dueAt: new Date(dueAtMs), ...(payload && { payload }) }
          return { updateOne: { filter: { _id: id }, update: { $set } } }
        })
        if (writes.length > 0) await schedules().bulkWrite(writes, { session })
        return current.map(({ id }) => id)
      }),
    async removeIn(tx, ids) {
      const { deletedCount } = await within(tx, (session) => schedules().deleteMany({ _id: { $in: ids } }, { session }))
      if (deletedCount > 0) noteChange(tx)
      return deletedCount
    },
  }
}

function filterOf({ id, kind, scopeStart, listedOrDueByMs, after }: SchedulePage): Document {
  const conditions = [
    id !== undefined && { _id: id },
    kind !== undefined && { kind },
    // A comma or a closing bracket follows the start of a scope, and `^` comes after both.
    scopeStart !== undefined && { scope: { $gt: scopeStart, $lt: `${scopeStart}^` } },
    listedOrDueByMs !== undefined && { $or: [{ isListed: true }, { dueAt: { $lte: new Date(listedOrDueByMs) } }] },
    after !== undefined && { $or: [{ scope: after.scope, _id: { $gt: after.id } }, { scope: { $gt: after.scope } }] },
  ]
  return { $and: [{}, ...conditions.filter(Boolean)] }
}

function rowOf(document: ScheduleDocument): ScheduleRow {
  refuseNewerFormat('A stored schedule', document, SCHEDULE_FORMAT)
  const { _id: id, token, kind, scope, key, position, payload, isListed, dueAt } = document
  return { id, token, kind, scope, key, position, payload: payload ?? '', isListed, dueAtMs: dueAt.getTime() }
}
