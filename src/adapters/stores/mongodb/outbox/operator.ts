/**
 * Views and acts of operators, and the purge of the history. Every act writes its audit in the same transaction (I16).
 *
 * @module
 */

import type { Act } from '../../../../contracts/store/admin-act.ts'
import type {
  OutboxStore,
  PendingView,
  QuarantinedView,
  QuarantineReason,
} from '../../../../contracts/store/outbox/outbox-store.ts'
import type { PurgeBatch, Purged } from '../../../../contracts/store/purge.ts'
import { isError } from '../../../../shared/unknown-values.ts'
import { fewAtATime } from '../../documents/bounded-concurrency.ts'
import { classify } from '../connection/classify.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import type { CallOptions, Document } from '../driver-types.ts'
import { AUDIT, audit } from '../schema/audit-log-documents.ts'
import { UNDO, undoDocument } from '../schema/undo-documents.ts'
import { BY, type FormerMessage, IS_PARKED_OR_QUARANTINED, MESSAGE_FORMAT, type MessageDocument } from './documents.ts'
import type { MongoLanes } from './lanes.ts'
import { PARKING_FIELDS, WITHOUT_CONTENT } from './parking.ts'
import { seqOf } from './seq.ts'
import type { OutboxCalls } from './snapshot-calls.ts'

type Redriving = Parameters<OutboxStore['redrive']>[1]

export class OutboxOperator {
  readonly #calls: OutboxCalls
  readonly #lanes: MongoLanes

  constructor(calls: OutboxCalls, lanes: MongoLanes) {
    this.#calls = calls
    this.#lanes = lanes
  }

  /** Reads only the first messages of each lane, so a health check stays cheap with any backlog. */
  async pending(): Promise<PendingView> {
    const { database } = this.#calls
    const lanes = await this.#lanes.list()
    const first = async (filter: Document, hint: string, order: string, instant: 'createdAt' | 'quarantinedAt') => {
      const options = { hint, sort: { [order]: 1 }, projection: { [instant]: 1 } }
      const message = await database.run('looking at the outbox', () => this.#calls.messages.findOne(filter, options))
      return message?.[instant]?.getTime() ?? Infinity
    }
    const oldest = { pending: Infinity, parked: Infinity }
    const lanesWithoutOwner: number[] = []
    for (const { lane, owner } of lanes) {
      const [pending, parked] = await Promise.all([
        first({ lane, state: 'pending' }, BY.place, 'seq', 'createdAt'),
        first({ lane, state: 'parked' }, BY.place, 'seq', 'createdAt'),
      ])
      oldest.pending = Math.min(oldest.pending, pending)
      oldest.parked = Math.min(oldest.parked, parked)
      if (owner === null && Math.min(pending, parked) < Infinity) lanesWithoutOwner.push(lane)
    }
    const quarantined = await first({ state: 'quarantined' }, BY.quarantined, 'quarantinedAt', 'quarantinedAt')
    const now = Number(await database.now())
    const ageOf = (instant: number) => (instant === Infinity ? null : Math.max(0, now - instant))
    return {
      oldestMs: ageOf(oldest.pending),
      oldestParkedMs: ageOf(oldest.parked),
      oldestQuarantinedMs: ageOf(quarantined),
      relayAlive: lanes.some(({ owner }) => owner !== null),
      lanesWithoutOwner,
    }
  }

  async quarantined(limit: number, ids?: readonly string[]): Promise<readonly QuarantinedView[]> {
    // To MongoDB, a limit of 0 is no limit.
    if (limit === 0) return []
    const filter = { state: 'quarantined', ...(ids !== undefined && withIds(ids)) }
    const hint = ids === undefined ? BY.quarantined : BY.id
    const options = { hint, sort: { quarantinedAt: 1, lane: 1, seq: 1 }, limit, projection: WITHOUT_CONTENT }
    const found = await this.#calls.database.run('listing the quarantine of the outbox', () =>
      this.#calls.messages.find(filter, options).toArray(),
    )
    const countBehind = ({ lane, orderingKey, seq }: (typeof found)[number]) =>
      this.#calls.database.run('counting the messages of a stopped key', () =>
        this.#calls.messages.countDocuments(
          { lane, orderingKey, stopsKey: true, state: 'parked', seq: { $gt: seq } },
          { hint: BY.key },
        ),
      )
    return await fewAtATime(found, async (message) => ({
      waitingBehind: message.stopsKey === true ? await countBehind(message) : undefined,
      lane: message.lane,
      seq: seqOf(message.seq),
      id: message.id,
      topic: message.topic,
      attempts: message.attempts ?? 0,
      reason: message.reason as QuarantineReason,
      lastError: message.lastError ?? null,
      stopsKey: message.stopsKey === true,
      history: message.history ?? '{}',
      createdAtMs: Number(message.createdAt),
      quarantinedAtMs: Number(message.quarantinedAt),
    }))
  }

  /** A message whose key is stopped is parked, which keeps the order of the key; any other returns to its place. */
  redrive(ids: readonly string[], act: Redriving): Promise<readonly string[] | 'busy'> {
    const chosen = { ...withIds(ids), reason: { $exists: true, $ne: 'redriven' } }
    return this.#act('outbox.redrive', act, chosen, WITHOUT_CONTENT, async (message, now, options) => {
      const { _id, lane, state, orderingKey, stopsKey, parkedAt = now } = message
      const isParked =
        state === 'parked' || stopsKey === true || (await this.#firstParked(message, {}, options)) !== null
      const fresh = {
        state: 'parked',
        reason: 'redriven',
        attempts: 0,
        stopsKey: orderingKey !== null,
        parkedAt,
        nextAt: now,
      }
      const update = isParked
        ? { $set: fresh, $unset: { quarantinedAt: 1, history: 1 } }
        : { $set: { state: 'pending' }, $unset: PARKING_FIELDS }
      await this.#calls.messages.updateOne({ _id, lane }, update, options)
      return { message: { ...message, payload: '', headers: '' }, follower: null }
    })
  }

  discard(ids: readonly string[], act: Act): Promise<readonly string[] | 'busy'> {
    return this.#act(
      'outbox.discard',
      act,
      { ...withIds(ids), state: 'quarantined' },
      undefined,
      async (message, _, options) => {
        const { _id, lane, seq, stopsKey } = message
        await this.#calls.messages.deleteOne({ _id, lane }, options)
        const follower = stopsKey === true ? await this.#firstParked(message, { seq: { $gt: seq } }, options) : null
        return { message, follower: follower?.seq ?? null }
      },
    )
  }

  async purgeHistory({ graceMs, limit, after }: PurgeBatch): Promise<Purged> {
    const calls = this.#calls
    return await calls.database.run('purging the history of the outbox', async () => {
      const { found } = await this.#overdue(graceMs, limit, Number(after ?? 0))
      if (found.length === 0) return { removed: 0, after: undefined }
      const batch = { _id: { $in: found.map(({ _id }) => _id) }, state: 'published' }
      const { deletedCount } = await calls.messages.deleteMany(batch, { hint: '_id_' })
      return {
        removed: deletedCount,
        after: found.length < limit ? undefined : String(Number(found.at(-1)?.publishedAt)),
      }
    })
  }

  overdueHistoryMs(graceMs: number): Promise<number> {
    return this.#calls.database.run('looking at the history of the outbox', async () => {
      const { found, dueMs } = await this.#overdue(graceMs, 1, 0)
      return dueMs - Number(found[0]?.publishedAt ?? dueMs)
    })
  }

  async #overdue(graceMs: number, limit: number, fromMs: number) {
    const dueMs = Number(await this.#calls.database.now()) - graceMs
    const filter = { state: 'published', publishedAt: { $gte: new Date(fromMs), $lte: new Date(dueMs) } }
    const options = {
      hint: BY.published,
      sort: { publishedAt: 1 },
      limit,
      batchSize: limit + 1,
      projection: { publishedAt: 1 },
    }
    return { dueMs, found: await this.#calls.messages.find(filter, options).toArray() }
  }

  async #firstParked({ lane, orderingKey }: MessageDocument, filter: Document, options: CallOptions) {
    if (orderingKey === null) return null
    const reading = { ...options, hint: BY.key, sort: { seq: 1 }, projection: { seq: 1 } }
    return await this.#calls.messages.findOne(
      { lane, orderingKey, stopsKey: true, state: 'parked', ...filter },
      reading,
    )
  }

  /** Changes each chosen message, and keeps the former state of those that leave the quarantine. */
  async #act(
    act: 'outbox.redrive' | 'outbox.discard',
    { actor, reason, oncePerReason }: Redriving,
    chosen: Document,
    projection: Document | undefined,
    change: (message: MessageDocument, now: Date, options: CallOptions) => Promise<Omit<FormerMessage, 'idleFence'>>,
  ): Promise<readonly string[] | 'busy'> {
    const calls = this.#calls
    const { database } = calls
    const inTransaction = async (options: CallOptions) => {
      let found = await calls.messages.find(chosen, { ...options, hint: BY.id, projection }).toArray()
      if (oncePerReason === true) {
        const same = { subject: { $in: found.map(({ id }) => id) }, act, reason }
        const before = await database.collection(AUDIT).find(same, options).toArray()
        found = found.filter(({ id }) => !before.some(({ subject }) => subject === id))
      }
      if (found.length === 0) return []
      for (const message of found) refuseNewerFormat(`Message ${message.id}`, message, MESSAGE_FORMAT)
      const idle = (await this.#lanes.registered(options)).filter(({ leaseLeftMs }) => leaseLeftMs === 0)
      const now = await database.now()
      const undos = []
      for (const message of found) {
        const former = await change(message, now, options)
        const idleFence = idle.find(({ _id }) => _id === message.lane)?.fence ?? null
        if (message.state === 'quarantined')
          undos.push(undoDocument<FormerMessage>(act, message.id, { ...former, idleFence }, now))
      }
      if (undos.length > 0) await database.collection(UNDO).insertMany(undos, options)
      // The audit is never erased, so it gets no error text.
      const entries = found.map(({ id, reason: was, attempts, topic }) => {
        return { act, subject: id, actor, reason, detail: JSON.stringify({ was, attempts, topic }) }
      })
      await audit(database, options.session, entries)
      return found.map(({ id }) => id)
    }
    try {
      return await calls.transaction('changing messages of the outbox', inTransaction)
    } catch (error) {
      if (isError(error) && classify(error.cause) === 'conflict') return 'busy'
      throw error
    }
  }
}

function withIds(ids: readonly string[]): Document {
  return { ...IS_PARKED_OR_QUARANTINED, id: { $in: ids.map((id) => id.toLowerCase()) } }
}
