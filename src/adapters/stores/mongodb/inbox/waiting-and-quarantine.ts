/**
 * Gives the shared holding (../../documents) its documents on MongoDB.
 *
 * @module
 */

import { randomUUID } from '../../../../shared/crypto.ts'
import { OnceError } from '../../../../shared/errors.ts'
import type {
  DueQuery,
  HoldingDocuments,
  QuarantineQuery,
  Read,
  SharedBodies,
} from '../../documents/compare-and-set-interface.ts'
import type {
  BegunAct,
  Content,
  DocumentKinds,
  Kind,
  PieceDocument,
  QuarantineDocument,
  WaitingDocument,
} from '../../documents/documents.ts'
import type { MongoDatabase } from '../connection/call-runner.ts'
import { classify } from '../connection/classify.ts'
import { CONTENT_BYTES_MAX, refuseTooLarge, unavailable } from '../connection/errors.ts'
import { NOW } from '../connection/expressions.ts'
import { CONTROLS, controlId, IS_PAUSED } from '../control/documents.ts'
import type { Collection, Document, MongoSession } from '../driver-types.ts'
import { AUDIT, audit } from '../schema/audit-log-documents.ts'
import type { CollectionDeclaration } from '../schema/collection-declaration.ts'
import { UNDO, undoDocument } from '../schema/undo-documents.ts'
import { type FormerEntry, INSTANTS, MARKS, PIECES, QUARANTINE, type Stored, WAITING } from './documents.ts'

const COLLECTIONS: Readonly<Record<Kind, CollectionDeclaration>> = {
  waiting: WAITING,
  quarantine: QUARANTINE,
  piece: PIECES,
}

/** A new primary's majority reads may lag behind writes that were confirmed. Acknowledgements rest on writes, not on these reads. */
export const LATEST = { readConcern: { level: 'local' } } as const
const WITHOUT_CONTENT = { transport: 0, body: 0 } as const

const NAMES_IN_STORE: Readonly<Record<string, string>> = { id: '_id', ...INSTANTS }
const NAMES_IN_HOLDING = Object.fromEntries(Object.entries(NAMES_IN_STORE).map(([own, stored]) => [stored, own]))

export class MongoHolding implements HoldingDocuments {
  /** Half of a document, so that headers of any broker fit beside it. */
  readonly bodyBytesMax: number = 8 * 1024 * 1024
  readonly sharedBodies: SharedBodies = {
    create: (pieces, rows) => this.#createSharing(pieces, rows),
    leave: (pieceId, rowId) => this.#leaveShared(pieceId, rowId),
  }
  readonly #database: MongoDatabase

  constructor(database: MongoDatabase) {
    this.#database = database
  }

  async nowMs(): Promise<number> {
    return (await this.#database.now()).getTime()
  }

  async nowMsUnlessPaused(consumer: string): Promise<number | 'paused'> {
    const pipeline = [
      { $match: { _id: controlId('consumer', consumer) } },
      // This stage returns a document even if none has matched.
      { $facet: { pauses: [{ $match: { $expr: IS_PAUSED } }] } },
      { $set: { now: NOW } },
    ]
    const [found] = await this.#database.run('reading the time', () =>
      this.#database.collection(CONTROLS).aggregate<{ pauses: unknown[]; now: Date }>(pipeline, LATEST).toArray(),
    )
    if (found === undefined) return await this.nowMs()
    return found.pauses.length > 0 ? 'paused' : found.now.getTime()
  }

  async create<K extends Kind>(kind: K, documents: readonly (DocumentKinds[K] & Content)[]): Promise<number> {
    for (const { body, transport } of documents) refuseTooLarge('A message with its headers', [body, transport])
    const piece = kind === 'piece' && { storedAt: await this.#database.now() }
    try {
      const stored = documents.map((document) => ({ ...toStored(document), ...piece, version: randomUUID() }))
      await this.#on(kind, 'storing', (collection) => collection.insertMany(stored, { ordered: true }))
      return documents.length
    } catch (error) {
      const { writeErrors, result } = Object(error) as FailedInsert
      const index = writeErrors?.[0]?.index
      if (classify(error) !== 'duplicate' || index === undefined) throw error
      // The driver reports the duplicate even if no majority has confirmed the documents before it.
      if (result?.getWriteConcernError() !== undefined)
        throw unavailable('No majority of MongoDB confirmed stored messages', error)
      return index
    }
  }

  async get<K extends Kind>(kind: K, id: string): Promise<Read<DocumentKinds[K]> | undefined> {
    const options = { ...LATEST, projection: WITHOUT_CONTENT }
    const found = await this.#on(kind, 'reading', (collection) => collection.findOne({ _id: id }, options))
    return found === null ? undefined : fromStored(found)
  }

  async getWhole<K extends Kind>(kind: K, id: string): Promise<(Read<DocumentKinds[K]> & Content) | undefined> {
    const found = await this.#on(kind, 'reading', (collection) => collection.findOne({ _id: id }, LATEST))
    return found === null ? undefined : fromStored(found)
  }

  async patch<K extends Kind>(
    kind: K,
    id: string,
    version: string,
    members: Partial<DocumentKinds[K]>,
  ): Promise<boolean> {
    const update = { $set: { ...toStored(members), version: randomUUID() } }
    const { matchedCount } = await this.#on(kind, 'changing', (collection) =>
      collection.updateOne({ _id: id, version }, update),
    )
    return matchedCount === 1
  }

  async remove(kind: Kind, id: string, version?: string): Promise<boolean> {
    const filter = version === undefined ? { _id: id } : { _id: id, version }
    return (await this.#on(kind, 'removing', (collection) => collection.deleteOne(filter))).deletedCount === 1
  }

  async due({ consumer, shelves, nowMs, types, except, limit }: DueQuery): Promise<readonly Read<WaitingDocument>[]> {
    const due = { consumer, dueAt: { $lte: new Date(nowMs) }, _id: { $nin: except } }
    const onShelves = (shelves: readonly string[]) => ({ ...due, shelf: { $in: shelves } })
    const page = (filter: Document, hint: string) => this.#find('waiting', filter, { sort: { dueAt: 1 }, limit, hint })
    if (types === undefined) return await page(onShelves(shelves), 'due')
    const ofTypes = { type: { $in: types } }
    const others = onShelves(shelves.filter((shelf) => shelf !== 'no-handler'))
    // With an index of their own, the rows of types without a handler cost a poll nothing.
    const pages = await Promise.all([
      page({ ...others, $or: [{ reason: { $ne: 'no-handler' } }, ofTypes] }, 'due'),
      shelves.includes('no-handler') ? page({ ...due, shelf: 'no-handler', ...ofTypes }, 'due_of_type') : [],
    ])
    return pages
      .flat()
      .sort((a, b) => a.dueAtMs - b.dueAtMs)
      .slice(0, limit)
  }

  notDue(consumer: string, nowMs: number, limit: number): Promise<readonly Read<WaitingDocument>[]> {
    const filter = { consumer, shelf: { $in: ['ready', 'no-handler', 'blocked'] }, dueAt: { $gt: new Date(nowMs) } }
    return this.#find('waiting', filter, { limit, hint: 'due' })
  }

  misplaced(
    move: 'setAside' | 'putBack',
    consumer: string,
    handled: readonly string[] | undefined,
    limit: number,
  ): Promise<readonly Read<WaitingDocument>[]> {
    const aside = { type: { $nin: handled ?? [] }, $or: [{ key: { $ne: null } }, { shelf: 'blocked' }] }
    const moves = move === 'setAside' ? aside : { key: null, ...(handled && { type: { $in: handled } }) }
    const waits = { shelf: { $in: ['no-handler', 'blocked'] }, reason: 'no-handler', owner: null }
    return this.#find('waiting', { consumer, ...waits, orderingKey: { $ne: null }, ...moves }, { limit, hint: 'due' })
  }

  async endsOf(keys: readonly string[], end: 'first' | 'last'): Promise<readonly Read<WaitingDocument>[]> {
    const order = end === 'first' ? 1 : -1
    const sort = { key: order, seq: order }
    if (keys.length === 1) return await this.#find('waiting', { key: keys[0] }, { sort, limit: 1, hint: 'key' })
    // The server answers this form with one step in the index for each key (DISTINCT_SCAN).
    const pipeline = [
      { $match: { key: { $in: keys } } },
      { $sort: sort },
      { $group: { _id: '$key', row: { $first: '$$ROOT' } } },
      { $replaceWith: '$row' },
      { $project: WITHOUT_CONTENT },
    ]
    const found = await this.#on('waiting', 'reading', (collection) => collection.aggregate(pipeline, LATEST).toArray())
    return found.map(fromStored<Read<WaitingDocument>>)
  }

  countAfter(key: string, seq: number): Promise<number> {
    const options = { ...LATEST, hint: 'key' }
    return this.#on('waiting', 'counting', (collection) =>
      collection.countDocuments({ key, seq: { $gt: seq } }, options),
    )
  }

  firstOf(key: string, limit: number): Promise<readonly Read<WaitingDocument>[]> {
    return this.#find('waiting', { key }, { sort: { key: 1, seq: 1 }, limit, hint: 'key' })
  }

  waiting(consumer: string | undefined, limit: number): Promise<readonly Read<WaitingDocument>[]> {
    return this.#find('waiting', consumer === undefined ? {} : { consumer }, {
      sort: { seq: 1 },
      limit,
      hint: 'oldest',
    })
  }

  quarantined({
    consumer,
    markId,
    fingerprint,
    ids,
    after,
    limit,
  }: QuarantineQuery): Promise<readonly Read<QuarantineDocument>[]> {
    const filter = { consumer, markId, fingerprint, _id: { $gt: after ?? '', $in: ids } }
    return this.#find('quarantine', filter, {
      sort: { _id: 1 },
      limit,
      hint: markId === undefined ? undefined : 'mark',
    })
  }

  async audit({ id, name, actor, reason }: BegunAct, held: QuarantineDocument & Content): Promise<void> {
    const database = this.#database
    const { consumer, markId, attempts, topic, source, messageId } = held
    const detail = JSON.stringify({ quarantine: held.id, was: held.reason, attempts, topic, source, messageId })
    const hasContent = name === 'inbox.discard' && held.pieces === null
    const content = hasContent ? {} : { transport: '', body: new Uint8Array() }
    const entry = toStored({ ...held, ...content, act: null }) as unknown as Stored<QuarantineDocument>
    const at = await database.now()
    await database.transaction('auditing an act on a quarantined message', async (session) => {
      if ((await database.collection(AUDIT).findOne({ _id: id }, { session })) !== null) return
      await audit(database, session, [{ id, act: name, subject: `${consumer}/${markId}`, actor, reason, detail }])
      const mark = await database.collection(MARKS).findOne({ _id: markId }, { session })
      const former: FormerEntry = { entry, handledAt: mark?.handledAt ?? null }
      await database.collection(UNDO).insertOne(undoDocument(name, held.id, former, at), { session })
    })
  }

  async #createSharing(...[pieces, rows]: Parameters<SharedBodies['create']>): Promise<boolean> {
    const fits = ({ body, transport }: Content) => body.length + Buffer.byteLength(transport) <= CONTENT_BYTES_MAX
    if (!pieces.every(fits) || !rows.every(fits)) return false
    const database = this.#database
    const storedAt = await database.now()
    const insert = (kind: Kind, documents: readonly object[], session: MongoSession) =>
      database.collection(COLLECTIONS[kind] as CollectionDeclaration<Document>).insertMany(
        documents.map((document) => ({ ...toStored(document), version: randomUUID() })),
        { session },
      )
    try {
      await database.transaction('storing waiting messages', async (session) => {
        await insert('waiting', rows, session)
        await insert(
          'piece',
          pieces.map((piece) => ({ ...piece, storedAt })),
          session,
        )
      })
      return true
    } catch (error) {
      const kind = classify(error instanceof OnceError ? error.cause : error)
      if (kind === 'duplicate' || kind === 'tooLarge') return false
      throw error
    }
  }

  async #leaveShared(_id: string, rowId: string): Promise<void> {
    const options = { returnDocument: 'after', projection: { rows: 1 } }
    const piece = await this.#on('piece', 'changing', (collection) =>
      collection.findOneAndUpdate<PieceDocument>({ _id }, { $pull: { rows: rowId } }, options),
    )
    if (piece?.rows?.length === 0) await this.remove('piece', _id)
  }

  async #find<K extends Kind>(kind: K, filter: Document, options: Document): Promise<Read<DocumentKinds[K]>[]> {
    // The driver reads a limit of 0 as none.
    if (options['limit'] === 0) return []
    const all = { ...LATEST, projection: WITHOUT_CONTENT, ...options }
    const found = await this.#on(kind, 'reading', (collection) => collection.find(filter, all).toArray())
    return found.map(fromStored<Read<DocumentKinds[K]>>)
  }

  #on<T>(kind: Kind, verb: string, act: (collection: Collection<Document>) => Promise<T>): Promise<T> {
    const doing = `${verb} ${kind === 'quarantine' ? 'quarantined' : 'waiting'} messages`
    return this.#database.run(doing, () =>
      act(this.#database.collection(COLLECTIONS[kind] as CollectionDeclaration<Document>)),
    )
  }
}

/** The driver's `MongoBulkWriteError`. */
interface FailedInsert {
  readonly writeErrors?: readonly { readonly index: number }[]
  readonly result?: { getWriteConcernError(): unknown }
}

export function toStored(members: object): Document {
  return Object.fromEntries(
    Object.entries(members).map(([name, value]) => [
      NAMES_IN_STORE[name] ?? name,
      name in INSTANTS ? new Date(value) : value,
    ]),
  )
}

export function fromStored<Held>(stored: object): Held {
  const members = Object.entries(stored).map(([name, value]) => [
    NAMES_IN_HOLDING[name] ?? name,
    value instanceof Date ? value.getTime() : value,
  ])
  return Object.fromEntries(members) as Held
}
