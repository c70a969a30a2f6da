/**
 * Pending messages: read, and settled after the broker's confirm.
 *
 * A scan from the lowest seq passes the deleted entries that MongoDB keeps for its snapshots, and no open writer is known that
 * would allow a low-water mark. So one scan finds the places of many pages. They come from one snapshot, which has the earlier messages
 * of each key too (I8). A message that commits later is found by the next scan.
 *
 * @module
 */

import type { LaneLease, LaneStep, NextRead, ReadResult } from '../../../../contracts/store/outbox/outbox-store.ts'
import { unavailable } from '../connection/errors.ts'
import { NOW } from '../connection/expressions.ts'
import type { CallOptions, Document } from '../driver-types.ts'
import { BY, type MessageDocument } from './documents.ts'
import { type MongoLanes, workingOn } from './lanes.ts'
import { fetchRows, type Page, type Place, pageOf } from './page.ts'
import { SEQ_NUMBER, seqOf } from './seq.ts'
import type { OutboxCalls } from './snapshot-calls.ts'

/** A scan finds this many pages, but at most so many places beyond those in flight. */
const SCAN = { pages: 20, placesMax: 50_000 }
/** A read past topics looks at so many messages. */
const PAST_MAX = 100_000
/** It passes so many later messages of their keys. */
const FOLLOWERS_MAX = 10_000
/** Tries of a read whose messages another process removes meanwhile. */
const READS_MAX = 10

/** The places of a lane's last scan that were not settled since, by seq and in that order. */
type Scanned = Map<number, Place>

interface Lists {
  readonly seqs: readonly number[]
  readonly sizes: readonly number[]
}

interface Settling {
  readonly history: boolean
  readonly progress: boolean
}

export class PendingMessages {
  readonly #calls: OutboxCalls
  readonly #lanes: MongoLanes
  readonly #scanned: Map<number, Scanned> = new Map()

  constructor(calls: OutboxCalls, lanes: MongoLanes) {
    this.#calls = calls
    this.#lanes = lanes
  }

  /** Call after messages may have returned to the lane, or another owner may have had it. Default: all lanes. */
  forget(lane?: number): void {
    if (lane === undefined) this.#scanned.clear()
    else this.#scanned.delete(lane)
  }

  read(lane: number, next: NextRead): Promise<ReadResult> {
    const held = new Set(next.inFlight)
    return this.#calls.read(`reading outbox lane ${lane}`, async (options) => {
      for (let tries = 0; tries < READS_MAX; tries += 1) {
        const { seqs, isFull, isRun } = await (next.pastTopics === undefined
          ? this.#lowest(lane, held, next, options)
          : this.#past(lane, held, next, options))
        const rows = await fetchRows(this.#calls, { lane, state: 'pending' }, seqs, options, isRun)
        if (rows.length === seqs.length) return { rows, durable: true, more: isFull }
        // A former owner may have settled the others. To a relay, no row means that no earlier message waits (I8).
        this.forget(lane)
        if (rows.length > 0) return { rows, durable: true, more: true }
      }
      throw unavailable(`The first messages of outbox lane ${lane} were gone ${READS_MAX} times in a row`)
    })
  }

  async settle(lease: LaneLease, leaseMs: number, seqs: readonly number[], options: Settling): Promise<LaneStep> {
    const kind = await this.#remove(lease, leaseMs, seqs, options)
    if (kind === 'done') this.#removed(lease.lane, seqs)
    return kind
  }

  /** The read runs while the delete waits for a majority. */
  async settleAndRead(
    lease: LaneLease,
    leaseMs: number,
    seqs: readonly number[],
    options: Settling,
    next: NextRead,
  ): Promise<ReadResult & { readonly kind: LaneStep }> {
    const removing = this.#remove(lease, leaseMs, seqs, options)
    const reading = this.read(lease.lane, { ...next, inFlight: [...next.inFlight, ...seqs] })
    await Promise.allSettled([removing, reading])
    if ((await removing) === 'lost') return { kind: 'lost', rows: [], durable: true }
    this.#removed(lease.lane, seqs)
    return { kind: 'done', ...(await reading) }
  }

  #removed(lane: number, seqs: readonly number[]): void {
    const scanned = this.#scanned.get(lane)
    for (const seq of seqs) scanned?.delete(seq)
  }

  /**
   * No transaction: a busy relay would nearly always be in one, and after its death the messages would stay locked for a minute.
   * If the lane is lost between the two looks at it, messages are gone although the answer is `lost`. The broker has confirmed
   * them, or they are sent at most once and this owner will not send them.
   */
  #remove(
    lease: LaneLease,
    leaseMs: number,
    seqs: readonly number[],
    { history, progress }: Settling,
  ): Promise<LaneStep> {
    const calls = this.#calls
    return calls.write(workingOn(lease), async (options) => {
      if (seqs.length > 0) {
        if (!(await this.#lanes.isHeld(lease))) return 'lost'
        const settled = { lane: lease.lane, state: 'pending', seq: calls.among(seqs) }
        const writing = { ...options, hint: BY.place }
        if (history)
          await calls.messages.updateMany(settled, [{ $set: { state: 'published', publishedAt: NOW } }], writing)
        else await calls.messages.deleteMany(settled, writing)
      }
      return (await this.#lanes.hold(lease, leaseMs, progress ? { deaths: 0 } : {}, options)) === null ? 'lost' : 'done'
    })
  }

  async #lowest(
    lane: number,
    held: ReadonlySet<number>,
    { limit, bytesMax }: NextRead,
    options: CallOptions,
  ): Promise<Page & { readonly isRun: boolean }> {
    const known = pageFrom(this.#scanned.get(lane) ?? new Map(), held, limit, bytesMax)
    if (known.isFull) return known
    // Entered before the scan, so that `forget` also drops a scan that is on its way.
    const scanned: Scanned = new Map()
    this.#scanned.set(lane, scanned)
    const count = held.size + Math.min(SCAN.pages * limit, SCAN.placesMax)
    // Two lists in one document cost the driver a fifth of a document for each place.
    const lists = { $group: { _id: null, seqs: { $push: SEQ_NUMBER }, sizes: { $push: '$bytes' } } }
    const scan = this.#calls.messages.aggregate<Lists>([...lowest(lane, count), lists], { ...options, hint: BY.place })
    for (const { seqs, sizes } of await scan.toArray()) {
      for (const [index, seq] of seqs.entries()) scanned.set(seq, { seq, bytes: sizes[index] as number })
    }
    return pageFrom(scanned, held, limit, bytesMax)
  }

  async #past(
    lane: number,
    held: ReadonlySet<number>,
    { limit, bytesMax, pastTopics: topics }: NextRead,
    options: CallOptions,
  ): Promise<Page & { readonly isRun: boolean }> {
    const { messages } = this.#calls
    const reading = { ...options, hint: BY.place }
    const others = await messages
      .aggregate(
        [
          ...lowest(lane, PAST_MAX),
          { $match: { topic: { $nin: topics } } },
          { $limit: held.size + limit + FOLLOWERS_MAX },
          { $project: { _id: 0, seq: 1, bytes: 1, orderingKey: 1 } },
        ],
        reading,
      )
      .toArray()
    const keys = [...new Set(others.flatMap(({ orderingKey }) => orderingKey ?? []))]
    const blockers = new Map<string | null, number>()
    if (keys.length > 0) {
      const before = { seq: { $lt: others.at(-1)?.seq }, topic: { $in: topics }, orderingKey: { $in: keys } }
      const pipeline = [
        { $match: { lane, state: 'pending', ...before } },
        { $group: { _id: '$orderingKey', seq: { $min: '$seq' } } },
      ]
      const found = messages.aggregate<{ readonly _id: string } & Pick<MessageDocument, 'seq'>>(pipeline, reading)
      for (const { _id, seq } of await found.toArray()) blockers.set(_id, seqOf(seq))
    }
    const free = others
      .map(({ seq, bytes, orderingKey }) => ({ seq: seqOf(seq), bytes, orderingKey }))
      .filter(({ seq, orderingKey }) => !held.has(seq) && seq < (blockers.get(orderingKey) ?? Infinity))
    return { ...pageOf(free, limit, bytesMax), isRun: false }
  }
}

function lowest(lane: number, count: number): Document[] {
  return [{ $match: { lane, state: 'pending' } }, { $sort: { seq: 1 } }, { $limit: count }]
}

function pageFrom(scanned: Scanned, held: ReadonlySet<number>, limit: number, bytesMax: number) {
  let hasBegun = false
  let isRun = true
  function* free(): Generator<Place> {
    for (const place of scanned.values()) {
      if (held.has(place.seq)) isRun &&= !hasBegun
      else {
        hasBegun = true
        yield place
      }
    }
  }
  const page = pageOf(free(), limit, bytesMax)
  return { ...page, isRun }
}
