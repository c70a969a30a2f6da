/**
 * Messages that cannot be sent now: parked until their next attempt, or quarantined. Each move is one transaction that starts
 * with the lane's fence.
 *
 * @module
 */

import type {
  LaneLease,
  LaneStep,
  ParkedRow,
  Parking,
  Quarantining,
  Released,
  StoppedKey,
} from '../../../../contracts/store/outbox/outbox-store.ts'
import { literals, msUntil } from '../connection/expressions.ts'
import type { CallOptions, Document } from '../driver-types.ts'
import { BY, type MessageDocument } from './documents.ts'
import { type HeldLane, type MongoLanes, workingOn } from './lanes.ts'
import { fetchRows, pageOf } from './page.ts'
import type { PendingMessages } from './pending.ts'
import { seqOf } from './seq.ts'
import type { OutboxCalls } from './snapshot-calls.ts'

/** `due` looks at so many messages whose delay is over, because some of them may wait for an earlier one. */
const CANDIDATES_MAX = 100_000

/** For `$unset`: the fields that only parked and quarantined messages have. */
export const PARKING_FIELDS: Document = {
  reason: 1,
  attempts: 1,
  lastError: 1,
  stopsKey: 1,
  parkedAt: 1,
  nextAt: 1,
  quarantinedAt: 1,
  history: 1,
}
export const WITHOUT_CONTENT: Document = { payload: 0, headers: 0 }
const HAS_KEY = { $ne: ['$orderingKey', null] }
const UNSETTLED = { $in: ['pending', 'parked'] }

/** The first message of a key that later ones wait for. */
interface Head extends StoppedKey {
  /** It is parked without a time for its next attempt. */
  readonly waits: boolean
}

export class ParkedMessages {
  readonly #calls: OutboxCalls
  readonly #lanes: MongoLanes
  readonly #pending: PendingMessages

  constructor(calls: OutboxCalls, lanes: MongoLanes, pending: PendingMessages) {
    this.#calls = calls
    this.#lanes = lanes
    this.#pending = pending
  }

  /** A relay asks every few seconds, so this opens a transaction only if it has something to change. */
  async stoppedKeys(lease: LaneLease, leaseMs: number): Promise<{ kind: LaneStep; keys: readonly StoppedKey[] }> {
    const lost = { kind: 'lost' as const, keys: [] }
    if ((await this.#lanes.renew(lease, leaseMs, false)).kind === 'lost') return lost
    const heads = await this.#calls.read(workingOn(lease), (options) => this.#heads(lease.lane, {}, options))
    if (!heads.some(({ waits }) => waits)) return { kind: 'done', keys: heads.map(stoppedKeyOf) }
    const keys = await this.#move(lease, leaseMs, {}, async (lane, options) => {
      const current = await this.#heads(lease.lane, {}, options)
      await this.#makeDue(
        lane,
        current.filter(({ waits }) => waits),
        options,
      )
      return current.map(stoppedKeyOf)
    })
    return keys === undefined ? lost : { kind: 'done', keys }
  }

  async park(lease: LaneLease, leaseMs: number, rows: readonly Parking[]): Promise<LaneStep> {
    const end = await this.#move(lease, leaseMs, {}, async ({ _id: lane, now }, options) => {
      const writes = rows.map(({ seq, reason, error, delayMs, counts }) => {
        const parked = {
          ...literals({ state: 'parked', reason, lastError: error, nextAt: new Date(Number(now) + delayMs) }),
          attempts: { $add: [{ $ifNull: ['$attempts', 0] }, counts ? 1 : 0] },
          stopsKey: HAS_KEY,
          parkedAt: { $ifNull: ['$parkedAt', now] },
        }
        const filter = { lane, state: UNSETTLED, seq: this.#calls.stamp(seq) }
        return { updateOne: { filter, update: [{ $set: parked }], hint: BY.place } }
      })
      if (writes.length > 0) await this.#calls.messages.bulkWrite(writes, options)
      return 'done' as const
    })
    return end ?? 'lost'
  }

  async parkBehind(lease: LaneLease, leaseMs: number, seqs: readonly number[]): Promise<LaneStep> {
    const end = await this.#move(lease, leaseMs, {}, async ({ _id: lane, now }, options) => {
      const behind = { state: 'parked', reason: 'behind', attempts: 0, lastError: null, parkedAt: now, nextAt: null }
      const filter = { lane, state: 'pending', seq: this.#calls.among(seqs) }
      await this.#calls.messages.updateMany(filter, [{ $set: { ...behind, stopsKey: HAS_KEY } }], {
        ...options,
        hint: BY.place,
      })
      return 'done' as const
    })
    return end ?? 'lost'
  }

  /** Only the first message of a key can be due (SC28). */
  due(
    lane: number,
    inFlight: readonly number[],
    limit: number,
    bytesMax: number,
  ): Promise<{ readonly rows: readonly ParkedRow[]; readonly nextInMs: number | null }> {
    const held = new Set(inFlight)
    return this.#calls.read(`reading parked rows of lane ${lane}`, async (options) => {
      for (let count = 2 * limit; ; count *= 4) {
        const soonest = await this.#soonest(lane, count, options)
        const nextInMs = soonest.find(({ inMs }) => inMs > 0)?.inMs ?? null
        const candidates = soonest.filter(({ seq, inMs }) => inMs <= 0 && !held.has(seq))
        const heads = new Set((await this.#headsOf(lane, candidates, options)).map(({ seq }) => seq))
        const ready = candidates.filter(({ seq, orderingKey }) => orderingKey === null || heads.has(seq))
        if (ready.length < limit && nextInMs === null && soonest.length === count && count < CANDIDATES_MAX) continue
        const { seqs } = pageOf(ready, limit, bytesMax)
        return { rows: await fetchRows(this.#calls, { lane, state: 'parked' }, seqs, options), nextInMs }
      }
    })
  }

  async settleParked(
    lease: LaneLease,
    leaseMs: number,
    seqs: readonly number[],
    { history, progress, limit }: { readonly history: boolean; readonly progress: boolean; readonly limit: number },
  ): Promise<Released> {
    const calls = this.#calls
    const released = await this.#move(lease, leaseMs, progress ? { deaths: 0 } : {}, async (held, options) => {
      const { messages } = calls
      const byPlace = { ...options, hint: BY.place }
      const parked = { lane: lease.lane, state: 'parked' }
      const confirmed = { ...parked, seq: calls.among(seqs) }
      const settled = await messages.find(confirmed, { ...byPlace, projection: { orderingKey: 1 } }).toArray()
      const published = { $set: { state: 'published', publishedAt: held.now }, $unset: PARKING_FIELDS }
      await (history ? messages.updateMany(confirmed, published, byPlace) : messages.deleteMany(confirmed, byPlace))
      const keys = keysOf(settled)
      if (keys.length === 0) return { next: [], moved: 0 }
      const lowest = { ...options, hint: BY.key, sort: { seq: 1 }, limit, batchSize: limit + 1, projection: { seq: 1 } }
      const followers = await messages.find({ ...parked, stopsKey: true, orderingKey: { $in: keys } }, lowest).toArray()
      const returning = { ...parked, seq: { $in: followers.map(({ seq }) => seq) } }
      await messages.updateMany(returning, { $set: { state: 'pending' }, $unset: PARKING_FIELDS }, byPlace)
      return { next: followers.length < limit ? [] : await this.#goOn(held, settled, options), moved: followers.length }
    })
    return released === undefined ? { kind: 'lost', next: [], moved: 0 } : { kind: 'done', ...released }
  }

  /** A `poison` message explains the lane's deaths, so they are reset. */
  async quarantine(lease: LaneLease, leaseMs: number, rows: readonly Quarantining[]): Promise<Omit<Released, 'moved'>> {
    const calls = this.#calls
    const failures = new Map(rows.map((row) => [row.seq, row]))
    const failureOf = ({ seq }: MessageDocument) => failures.get(seqOf(seq)) as Quarantining
    const changes = rows.some(({ reason }) => reason === 'poison') ? { deaths: 0 } : {}
    const next = await this.#move(lease, leaseMs, changes, async (held, options) => {
      const filter = { lane: lease.lane, state: UNSETTLED, seq: calls.among([...failures.keys()]) }
      const found = await calls.messages
        .find(filter, { ...options, hint: BY.place, projection: WITHOUT_CONTENT })
        .toArray()
      const writes = found.map((message) => {
        const update = { $set: quarantined(message, failureOf(message), held), $unset: { parkedAt: 1, nextAt: 1 } }
        return { updateOne: { filter: { _id: message._id, lane: message.lane }, update } }
      })
      if (writes.length > 0) await calls.messages.bulkWrite(writes, options)
      const waitedFor = found.filter((message) => message.state === 'parked' && !failureOf(message).stopsKey)
      return await this.#goOn(held, waitedFor, options)
    })
    return next === undefined ? { kind: 'lost', next: [] } : { kind: 'done', next }
  }

  /** Undefined if the lane is lost. */
  async #move<T>(
    lease: LaneLease,
    leaseMs: number,
    changes: Document,
    act: (lane: HeldLane, options: CallOptions) => Promise<T>,
  ): Promise<T | undefined> {
    try {
      return await this.#calls.transaction(workingOn(lease), async (options) => {
        const lane = await this.#lanes.hold(lease, leaseMs, changes, options)
        return lane === null ? undefined : await act(lane, options)
      })
    } finally {
      this.#pending.forget(lease.lane)
    }
  }

  async #soonest(lane: number, limit: number, options: CallOptions) {
    const projection = { _id: 0, seq: 1, bytes: 1, orderingKey: 1, inMs: msUntil('$nextAt') }
    const reading = { ...options, hint: BY.due, sort: { nextAt: 1, seq: 1 }, projection, limit, batchSize: limit + 1 }
    const filter = { lane, state: 'parked', nextAt: { $gte: new Date(0) } }
    const found = await this.#calls.messages
      .find<MessageDocument & { readonly inMs: number }>(filter, reading)
      .toArray()
    return found.map(({ seq, bytes, orderingKey, inMs }) => ({ seq: seqOf(seq), bytes, orderingKey, inMs }))
  }

  /** With a filter on another field than the key, the server would walk all messages of a key. */
  async #heads(lane: number, filter: Document, options: CallOptions): Promise<Head[]> {
    const pipeline = [
      { $match: { lane, stopsKey: true, ...filter } },
      { $sort: { orderingKey: 1, seq: 1 } },
      {
        $group: {
          _id: '$orderingKey',
          seq: { $first: '$seq' },
          state: { $first: '$state' },
          nextAt: { $first: '$nextAt' },
        },
      },
    ]
    const found = await this.#calls.messages.aggregate(pipeline, { ...options, hint: BY.key }).toArray()
    return found.map(({ _id, seq, state, nextAt }) => ({
      orderingKey: _id as string,
      seq: seqOf(seq),
      waits: state === 'parked' && nextAt === null,
    }))
  }

  async #headsOf(lane: number, messages: readonly Keyed[], options: CallOptions): Promise<Head[]> {
    const keys = keysOf(messages)
    return keys.length === 0 ? [] : await this.#heads(lane, { orderingKey: { $in: keys } }, options)
  }

  /** The first message of each of their keys is due at once, unless it is in quarantine. */
  async #goOn(lane: HeldLane, gone: readonly Keyed[], options: CallOptions): Promise<StoppedKey[]> {
    const heads = await this.#headsOf(lane._id, gone, options)
    await this.#makeDue(lane, heads, options)
    return heads.map(stoppedKeyOf)
  }

  async #makeDue({ _id: lane, now }: HeldLane, heads: readonly Head[], options: CallOptions): Promise<void> {
    if (heads.length === 0) return
    const filter = { lane, state: 'parked', seq: this.#calls.among(heads.map(({ seq }) => seq)) }
    await this.#calls.messages.updateMany(filter, { $set: { nextAt: now } }, { ...options, hint: BY.place })
  }
}

type Keyed = Pick<MessageDocument, 'orderingKey'>

function keysOf(messages: readonly Keyed[]): string[] {
  return [...new Set(messages.flatMap(({ orderingKey }) => orderingKey ?? []))]
}

function stoppedKeyOf({ orderingKey, seq }: Head): StoppedKey {
  return { orderingKey, seq }
}

function quarantined(message: MessageDocument, failure: Quarantining, lane: HeldLane): Partial<MessageDocument> {
  const { parkedAt, attempts = 0, lastError } = message
  const claimedAt = failure.reason === 'poison' ? lane.aloneClaims : undefined
  return {
    state: 'quarantined',
    reason: failure.reason,
    // The last claim was never sent.
    attempts: claimedAt === undefined ? attempts : Math.max(0, claimedAt.length - 1),
    lastError: failure.error,
    stopsKey: failure.stopsKey && message.orderingKey !== null,
    quarantinedAt: lane.now,
    history: JSON.stringify({ claimedAt, parked: parkedAt === undefined ? null : { parkedAt, attempts, lastError } }),
  }
}
