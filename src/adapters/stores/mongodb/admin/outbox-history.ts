/**
 * The history of the outbox on MongoDB. An event that is sent again only changes its state, and so keeps its place in its lane.
 * Loaded at its first use.
 *
 * @module
 */

import type { HistoryRow, HistoryStore } from '../../../../contracts/store/admin/outbox-history.ts'
import { isError } from '../../../../shared/unknown-values.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { classify } from '../connection/classify.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import type { CallOptions, Document } from '../driver-types.ts'
import { BY, MESSAGE_FORMAT, type MessageDocument } from '../outbox/documents.ts'
import { WITHOUT_CONTENT } from '../outbox/parking.ts'
import { seqOf } from '../outbox/seq.ts'
import { OutboxCalls } from '../outbox/snapshot-calls.ts'
import { AUDIT, audit } from '../schema/audit-log-documents.ts'

const READING = 'reading the history of the outbox'
const ACT = 'history.resend'

const placeOf = ({ lane, seq }: MessageDocument) => `${lane}/${seqOf(seq)}`
/** An application may use one id twice. */
const detailOf = ({ topic, createdAt }: MessageDocument) => JSON.stringify({ topic, createdAtMs: Number(createdAt) })

export function mongoHistory(database: MongoDatabase): HistoryStore {
  const calls = new OutboxCalls(database)

  async function find(filter: Document, options: CallOptions): Promise<MessageDocument[]> {
    const found = await calls.messages.find({ ...filter, state: 'published' }, { ...options, hint: BY.place }).toArray()
    for (const message of found) refuseNewerFormat(`Message ${message.id}`, message, MESSAGE_FORMAT)
    return found
  }

  /** Calls `each` for the rows of one lane at a time, because the index starts with the lane. */
  async function byLane<Result>(rows: readonly HistoryRow[], each: (filter: Document) => Promise<Result[]>) {
    const places = rows.map(({ place }) => place.split('/').map(Number))
    const results: Result[] = []
    for (const lane of new Set(places.map(([own]) => own))) {
      const seqs = places.flatMap(([own, seq = 0]) => (own === lane ? seq : []))
      results.push(...(await each({ lane, seq: calls.among(seqs) })))
    }
    return results
  }

  async function resentAmong(messages: readonly MessageDocument[], reason: string | undefined, options: CallOptions) {
    const filter = { subject: { $in: messages.map(({ id }) => id) }, act: ACT, reason }
    const reading = { ...options, hint: 'subject' }
    const entries = reason === undefined ? [] : await database.collection(AUDIT).find(filter, reading).toArray()
    const known = new Set(entries.map(({ subject, detail }) => subject + detail))
    return (message: MessageDocument) => known.has(message.id + detailOf(message))
  }

  return {
    page: ({ ids, topic, fromMs, toMs, reason, after, limit }) =>
      calls.read(READING, async (options) => {
        const createdAt = { $gte: new Date(fromMs), $lt: new Date(toMs) }
        const wanted = { createdAt, ...(ids && { id: { $in: ids } }), ...(topic !== undefined && { topic }) }
        const reading = { ...options, sort: { lane: 1, state: 1, seq: 1 }, projection: WITHOUT_CONTENT }
        const [lane = -1, seq] = after?.place.split('/').map(Number) ?? []
        const rest = seq === undefined ? undefined : { ...wanted, lane, seq: { $gt: calls.stamp(seq) } }
        const found = rest === undefined ? [] : await find(rest, { ...reading, limit })
        const left = limit - found.length
        if (left > 0) found.push(...(await find({ ...wanted, lane: { $gt: lane } }, { ...reading, limit: left })))
        const isResent = await resentAmong(found, reason, options)
        return found.map((message) => {
          const { id, topic, orderingKey, encoding, createdAt, publishedAt } = message
          const times = { createdAtMs: Number(createdAt), publishedAtMs: Number(publishedAt) }
          return { place: placeOf(message), id, topic, orderingKey, encoding, ...times, isResent: isResent(message) }
        })
      }),
    payloads: (rows) =>
      calls.read(READING, async (options) => {
        const found = await byLane(rows, (filter) => find(filter, options))
        return new Map(found.map((message) => [placeOf(message), message.payload]))
      }),
    async resend(rows, { actor, reason }) {
      const move = async (filter: Document, options: CallOptions) => {
        const found = await find(
          { ...filter, encoding: { $ne: 'erased' } },
          { ...options, projection: WITHOUT_CONTENT },
        )
        const isResent = await resentAmong(found, reason, options)
        const moved = found.filter((message) => !isResent(message))
        const chosen = { lane: filter['lane'], state: 'published', seq: { $in: moved.map(({ seq }) => seq) } }
        const update = { $set: { state: 'pending' }, $unset: { publishedAt: 1 } }
        await calls.messages.updateMany(chosen, update, { ...options, hint: BY.place })
        const entries = moved.map((one) => ({ act: ACT, subject: one.id, actor, reason, detail: detailOf(one) }))
        await audit(database, options.session, entries)
        return moved.map(placeOf)
      }
      try {
        return await calls.transaction('sending events again', (options) => byLane(rows, (one) => move(one, options)))
      } catch (error) {
        if (isError(error) && classify(error.cause) === 'conflict') return 'busy'
        throw error
      }
    },
  }
}
