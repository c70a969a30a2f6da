/**
 * The messages of each place as the eraser reads them, and the erasing of finished ones.
 *
 * @module
 */

import type {
  ErasePage,
  FinishedPlace,
  MessagePage,
  MessagePlace,
  StoredMessage,
} from '../../../../../contracts/store/admin/eraser.ts'
import type { Act } from '../../../../../contracts/store/admin-act.ts'
import { HeldMessages } from '../../../documents/chunked-message-storage.ts'
import {
  HOLDING_FORMAT,
  type QuarantineDocument,
  SHARING_FORMAT,
  type WaitingDocument,
} from '../../../documents/documents.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { distinct } from '../../connection/distinct.ts'
import type { MongoSession } from '../../driver-types.ts'
import {
  type FormerEntry,
  MARK_FORMAT,
  MARKS,
  type MarkDocument,
  QUARANTINE,
  type Stored,
  WAITING,
} from '../../inbox/documents.ts'
import { MongoHolding } from '../../inbox/waiting-and-quarantine.ts'
import { BY, type FormerMessage, MESSAGE_FORMAT, MESSAGES, type MessageDocument } from '../../outbox/documents.ts'
import { seqOf } from '../../outbox/seq.ts'
import { OutboxCalls } from '../../outbox/snapshot-calls.ts'
import { audit } from '../../schema/audit-log-documents.ts'
import { UNDO, UNDO_FORMAT, type UndoDocument } from '../../schema/undo-documents.ts'
import { eraseCopies } from '../repair/store.ts'
import { BYTES_MAX, isWanted, onlyWhere, pageById, readPage, SEARCHING, SIZED, type Sized } from './pages.ts'

type Held = Stored<WaitingDocument> | Stored<QuarantineDocument>
type Copy = UndoDocument<FormerMessage | FormerEntry>

const ERASED_MESSAGE = { payload: '', bytes: 0, encoding: 'erased', headers: '{}', orderingKey: null }

export class MessageEraser {
  readonly #database: MongoDatabase
  readonly #calls: OutboxCalls

  constructor(database: MongoDatabase) {
    this.#database = database
    this.#calls = new OutboxCalls(database)
  }

  read(place: MessagePlace, page: ErasePage): Promise<MessagePage> {
    switch (place) {
      case 'outbox':
        return this.#sent(['pending', 'parked', 'quarantined'], page)
      case 'history':
        return this.#sent(['published'], page)
      case 'waiting':
        return this.#held('waiting', page)
      case 'inboxQuarantine':
        return this.#held('quarantine', page)
      case 'discarded':
        return this.#discarded(page)
      case 'results':
        return this.#results(page)
    }
  }

  erase(place: FinishedPlace, messages: readonly StoredMessage[], act: Act): Promise<number> {
    const rows = messages.map(({ row }) => row)
    const erase = async (session: MongoSession) => {
      if (place === 'discarded') return (await eraseCopies(this.#database, session, { _id: { $in: rows } }, act)).length
      const count = await (place === 'history' ? this.#emptyHistory(session, rows) : this.#emptyResults(session, rows))
      const detail = JSON.stringify({ ids: place === 'history' ? messages.map(({ id }) => id) : rows })
      const entry = { act: place === 'history' ? 'history.erase' : 'result.erase', subject: 'messages', detail }
      if (count > 0) await audit(this.#database, session, [{ ...entry, actor: act.actor, reason: act.reason }])
      return count
    }
    return this.#calls.transaction('erasing messages', ({ session }) => erase(session as MongoSession))
  }

  /** A message keeps lane and seq when its state changes, and a page is one snapshot, so none is missed. */
  #sent(states: readonly MessageDocument['state'][], { limit, after = '0' }: ErasePage): Promise<MessagePage> {
    const calls = this.#calls
    const [lane = 0, seq] = after.split('/').map(Number)
    return calls.read(SEARCHING, async (options) => {
      const pipeline = [
        { $match: { lane, state: { $in: states }, ...(seq !== undefined && { seq: { $gt: calls.stamp(seq) } }) } },
        { $sort: { seq: 1 } },
        { $limit: limit },
        onlyWhere({ $ne: ['$encoding', 'erased'] }, 'lane', 'seq'),
        SIZED,
      ]
      const cursor = calls.messages.aggregate<MessageDocument & Sized>(pipeline, { ...options, hint: BY.place })
      const { rows, hasMore } = await readPage(cursor, limit, [MESSAGES, MESSAGE_FORMAT])
      const messages = rows
        .filter(isWanted)
        .map((message) => toSent(message, placeOf(message), message.state === 'quarantined'))
      const last = rows.at(-1)
      if (hasMore && last !== undefined) return { messages, after: placeOf(last) }
      const lowest = { ...options, hint: BY.place, sort: { lane: 1 }, projection: { _id: 0, lane: 1 } }
      const next = await calls.messages.findOne({ lane: { $gt: lane } }, lowest)
      return { messages, after: next === null ? undefined : String(next.lane) }
    })
  }

  async #held(kind: 'waiting' | 'quarantine', page: ErasePage): Promise<MessagePage> {
    const database = this.#database
    const { rows, after } = await pageById<Held>(
      database,
      kind === 'waiting' ? [WAITING, SHARING_FORMAT] : [QUARANTINE, HOLDING_FORMAT],
      page,
    )
    const messages: StoredMessage[] = []
    let bytes = 0
    for (const held of rows) {
      if (held.reason === 'quarantined') continue
      const whole =
        held.pieces === null ? held : await new HeldMessages(new MongoHolding(database)).read(kind, held._id)
      if (whole !== undefined) messages.push(toReceived({ ...held, body: whole.body }, held._id, kind === 'quarantine'))
      // The size of the page has not counted the pieces.
      bytes += whole?.body.length ?? 0
      if (bytes >= BYTES_MAX) return { messages, after: held._id }
    }
    return { messages, after }
  }

  async #discarded(page: ErasePage): Promise<MessagePage> {
    const isCopy = onlyWhere({ $in: ['$act', ['outbox.discard', 'inbox.discard']] })
    const { rows, after } = await pageById<Copy>(this.#database, [UNDO, UNDO_FORMAT], page, [isCopy])
    const messages = rows
      .filter(isWanted)
      .map(({ _id, former }) =>
        'message' in former ? toSent(former.message, _id, false) : toReceived(former.entry, _id, false),
      )
    return { messages, after }
  }

  async #results(page: ErasePage): Promise<MessagePage> {
    const database = this.#database
    const { rows, after } = await pageById<MarkDocument>(database, [MARKS, MARK_FORMAT], page, [
      onlyWhere({ $gt: ['$result', ''] }),
    ])
    const marks = rows.filter(isWanted)
    if (marks.length === 0) return { messages: [], after }
    const ids = { _id: { $in: marks.map(({ _id }) => _id) } }
    const waiting = await database.run(SEARCHING, () => distinct(database.collection(WAITING), '_id', ids))
    const messages = marks.map(({ _id: row, messageId: id, result: content = '' }): StoredMessage => {
      const named = { row, id, messageId: id, orderingKey: undefined, isQuarantined: false }
      return { ...named, of: 'result', content, waits: waiting.includes(row) }
    })
    return { messages, after }
  }

  async #emptyHistory(session: MongoSession, rows: readonly string[]): Promise<number> {
    const calls = this.#calls
    const places = rows.map((row) => row.split('/').map(Number))
    let count = 0
    for (const lane of new Set(places.map(([own]) => own))) {
      const seq = calls.among(places.flatMap(([own, one]) => (own === lane ? (one ?? []) : [])))
      const filter = { lane, state: 'published', seq }
      count += (await calls.messages.updateMany(filter, { $set: ERASED_MESSAGE }, { session, hint: BY.place }))
        .modifiedCount
    }
    return count
  }

  async #emptyResults(session: MongoSession, rows: readonly string[]): Promise<number> {
    const update = { $set: { result: '' }, $unset: { memberDigests: '' } }
    const filter = { _id: { $in: rows }, result: { $gt: '' } }
    return (await this.#database.collection(MARKS).updateMany(filter, update, { session })).modifiedCount
  }
}

function placeOf({ lane, seq }: MessageDocument): string {
  return `${lane}/${seqOf(seq)}`
}

function toSent(message: MessageDocument, row: string, isQuarantined: boolean): StoredMessage {
  const { id, topic, encoding, headers, payload } = message
  const named = { row, id, messageId: id, orderingKey: message.orderingKey ?? undefined, isQuarantined }
  return { ...named, of: 'outbox', content: { id, topic, encoding, headers, payload } }
}

/** Commands name a quarantined message by its entry, and a waiting one by its message id. */
function toReceived(held: Held, row: string, isQuarantined: boolean): StoredMessage {
  const { _id, messageId, orderingKey, transport, body } = held
  const ids = 'markId' in held ? { id: _id, markId: held.markId } : { id: held.messageId, markId: _id }
  const named = { row, messageId: messageId ?? undefined, orderingKey: orderingKey ?? undefined, isQuarantined }
  return { ...named, ...ids, of: 'inbox', content: { transport, body } }
}
