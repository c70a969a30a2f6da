/**
 * Lanes and their owners. Each step of an owner is one write of the lane's document, which compares the fence (I5, SC30).
 *
 * @module
 */

import type { Act } from '../../../../contracts/store/admin-act.ts'
import type {
  AcquireResult,
  LaneLease,
  LaneStep,
  LaneView,
  RenewResult,
} from '../../../../contracts/store/outbox/outbox-store.ts'
import { refuseNewerFormat } from '../connection/errors.ts'
import { fromNow, literal, msUntil, NOW } from '../connection/expressions.ts'
import type { CallOptions, Document } from '../driver-types.ts'
import { audit } from '../schema/audit-log-documents.ts'
import { BY, LANE_FORMAT, LANES, type LaneDocument } from './documents.ts'
import type { OutboxCalls } from './snapshot-calls.ts'

/** When to ask again for a lane that another transaction is writing. Milliseconds. */
const CONFLICT_MS = 100

/** A lane whose lease was just renewed. `now` is the database's time of that. */
export type HeldLane = LaneDocument & { readonly now: Date }

/** The times are 0 if they have passed. */
type TimedLane = LaneDocument & { readonly leaseLeftMs: number; readonly wantedLeftMs: number }

interface Listed {
  readonly info: { readonly uuid: { toString(encoding: 'base64'): string } }
}

const TIMES = {
  leaseLeftMs: { $max: [0, msUntil('$leaseUntil')] },
  wantedLeftMs: { $max: [0, msUntil('$wantedUntil')] },
}
const HAS_CLAIMED = { $eq: ['$aloneFence', '$fence'] }
const UNCLAIMED = {
  aloneClaims: {
    $cond: [HAS_CLAIMED, { $slice: ['$aloneClaims', { $subtract: [{ $size: '$aloneClaims' }, 1] }] }, '$aloneClaims'],
  },
  aloneFence: { $cond: [HAS_CLAIMED, null, '$aloneFence'] },
}

export function workingOn({ lane }: LaneLease): string {
  return `working on outbox lane ${lane}`
}

export class MongoLanes {
  readonly #calls: OutboxCalls

  constructor(calls: OutboxCalls) {
    this.#calls = calls
  }

  /** Throws the driver's errors. */
  async registered(options: CallOptions = {}): Promise<TimedLane[]> {
    const lanes = await this.#calls.lanes.aggregate<TimedLane>([{ $set: TIMES }], options).toArray()
    for (const lane of lanes) refuseNewerFormat(`Outbox lane ${lane._id}`, lane, LANE_FORMAT)
    return lanes
  }

  /** All lanes up to the highest that has had an owner or has a message. */
  list(): Promise<readonly LaneView[]> {
    return this.#calls.database.run('listing outbox lanes', async () => {
      const known = new Map((await this.registered()).map((lane) => [lane._id, lane]))
      const highest = Math.max(0, ...known.keys())
      const options = { hint: BY.place, sort: { lane: -1 }, projection: { _id: 0, lane: 1 } }
      const last = await this.#calls.messages.findOne({ lane: { $gt: highest } }, options)
      return Array.from({ length: (last?.lane ?? highest) + 1 }, (_, lane) => {
        const { owner = null, leaseLeftMs = 0 } = known.get(lane) ?? {}
        return { lane, owner: leaseLeftMs > 0 ? owner : null, leaseLeftMs }
      })
    })
  }

  isForeign(): Promise<boolean> {
    return this.#calls.database.run('listing outbox lanes', async () => {
      const cluster = await this.cluster()
      return (await this.registered()).some((lane) => lane.cluster !== cluster)
    })
  }

  /** In a transaction, because a plain write would wait for one that a dead owner has left open. */
  async acquire(lane: number, owner: string, leaseMs: number): Promise<AcquireResult> {
    const calls = this.#calls
    const doing = `taking outbox lane ${lane}`
    const cluster = await calls.database.run(doing, () => this.cluster())
    const take = async (options: CallOptions): Promise<AcquireResult> => {
      const registered = await this.registered(options)
      if (registered.some((one) => one.cluster !== cluster)) return { kind: 'foreign' }
      const found = registered.find(({ _id }) => _id === lane)
      if (found !== undefined) {
        const retryAfterMs = Math.max(found.leaseLeftMs, found.wantedBy === owner ? 0 : found.wantedLeftMs)
        if (retryAfterMs > 0) return { kind: 'held', retryAfterMs }
      }
      const fence = (found?.fence ?? 0) + 1
      const deaths = (found?.deaths ?? 0) + ((found?.owner ?? owner) === owner ? 0 : 1)
      const taken = {
        ...(found === undefined && { format: LANE_FORMAT, aloneSeq: null, aloneFence: null, aloneClaims: [] }),
        owner: literal(owner),
        fence,
        leaseUntil: fromNow(leaseMs),
        deaths,
        wantedBy: null,
        wantedUntil: null,
        cluster: literal(cluster),
      }
      await calls.lanes.updateOne({ _id: lane }, [{ $set: taken }], { ...options, upsert: true })
      return { kind: 'acquired', lease: { lane, owner, fence }, deaths }
    }
    return await calls.transaction(doing, take, () => ({ kind: 'held', retryAfterMs: CONFLICT_MS }))
  }

  /** Only spares a former owner its writes; `hold` decides. Throws the driver's errors. */
  async isHeld(lease: LaneLease): Promise<boolean> {
    const options = { readConcern: { level: 'local' }, projection: { _id: 1 } }
    return (await this.#calls.lanes.findOne(heldBy(lease), options)) !== null
  }

  /** Renews the lease and sets `changes`, which are expressions. Null if the lane is lost. Throws the driver's errors. */
  async hold(lease: LaneLease, leaseMs: number, changes: Document, options: CallOptions): Promise<HeldLane | null> {
    const update = [{ $set: { ...changes, leaseUntil: fromNow(leaseMs) } }]
    const lane = await this.#calls.lanes.findOneAndUpdate(heldBy(lease), update, {
      ...options,
      returnDocument: 'after',
    })
    return lane && { ...lane, now: new Date(Number(lane.leaseUntil) - Math.round(leaseMs)) }
  }

  async renew(lease: LaneLease, leaseMs: number, settled: boolean): Promise<RenewResult> {
    const lane = await this.#step(
      lease,
      leaseMs,
      settled ? { deaths: 0, aloneSeq: null, aloneFence: null, aloneClaims: [] } : {},
    )
    if (lane === null) return { kind: 'lost', wanted: false }
    return {
      kind: 'done',
      wanted: lane.wantedUntil !== null && lane.wantedUntil > lane.now && lane.wantedBy !== lane.owner,
    }
  }

  async release({ lane, owner, fence }: LaneLease): Promise<LaneStep> {
    const update = [{ $set: { ...UNCLAIMED, owner: null, leaseUntil: null } }]
    const { matchedCount } = await this.#calls.write(`handing back lane ${lane}`, (options) =>
      this.#calls.lanes.updateOne({ _id: lane, owner, fence }, update, options),
    )
    return matchedCount === 1 ? 'done' : 'lost'
  }

  /** With a lead of only one lane, two relays would swap it for ever. */
  ask(owner: string, waitMs: number): Promise<void> {
    return this.#calls.write('asking for an outbox lane', async (options) => {
      const live = (await this.registered()).filter((lane) => lane.leaseLeftMs > 0)
      // The counts are wrong until the lane that it has asked for is handed over.
      if (live.some((lane) => lane.wantedBy === owner && lane.wantedLeftMs > 0)) return
      const counts = new Map<string | null, number>()
      for (const lane of live) counts.set(lane.owner, (counts.get(lane.owner) ?? 0) + 1)
      const countOf = (one: string | null) => counts.get(one) ?? 0
      const [wanted] = live
        .filter((lane) => lane.wantedLeftMs === 0 && countOf(lane.owner) >= countOf(owner) + 2)
        .sort((one, other) => countOf(other.owner) - countOf(one.owner) || other._id - one._id)
      if (wanted === undefined) return
      const unchanged = { _id: wanted._id, fence: wanted.fence, wantedUntil: wanted.wantedUntil }
      const update = [{ $set: { wantedBy: literal(owner), wantedUntil: fromNow(waitMs) } }]
      await this.#calls.lanes.updateOne(unchanged, update, options)
    })
  }

  /** Counts once for each fence, so it can be repeated after a lost answer (SC38). */
  async claimAlone(lease: LaneLease, leaseMs: number, seq: number): Promise<number> {
    const again = { $cond: [HAS_CLAIMED, '$aloneClaims', { $concatArrays: ['$aloneClaims', [NOW]] }] }
    const aloneClaims = { $cond: [{ $eq: ['$aloneSeq', seq] }, again, [NOW]] }
    const lane = await this.#step(lease, leaseMs, { aloneSeq: seq, aloneFence: '$fence', aloneClaims })
    return lane?.aloneClaims.length ?? 0
  }

  async unclaimAlone(lease: LaneLease, leaseMs: number): Promise<LaneStep> {
    return (await this.#step(lease, leaseMs, UNCLAIMED)) === null ? 'lost' : 'done'
  }

  async adopt({ actor, reason }: Act): Promise<void> {
    const calls = this.#calls
    const doing = 'adopting the outbox'
    const cluster = await calls.database.run(doing, () => this.cluster())
    await calls.transaction(doing, async (options) => {
      const foreign = (await this.registered(options)).filter((lane) => lane.cluster !== cluster)
      await calls.lanes.updateMany({ cluster: { $ne: cluster } }, { $set: { cluster } }, options)
      const entries = foreign.map((lane) => {
        const detail = JSON.stringify({ cluster: lane.cluster })
        return { act: 'outbox.adopt', subject: `lane ${lane._id}`, actor, reason, detail }
      })
      await audit(calls.database, options.session, entries)
    })
  }

  #step(lease: LaneLease, leaseMs: number, changes: Document): Promise<HeldLane | null> {
    return this.#calls.write(workingOn(lease), (options) => this.hold(lease, leaseMs, changes, options))
  }

  /**
   * mongorestore gives a collection a new UUID. A copy of the files keeps it, and is noticed only in a replica set of another
   * name: the set's own id needs a right that applications do not have.
   */
  async cluster(): Promise<string> {
    const { db } = this.#calls.database
    const options = { readPreference: 'primary', promoteBuffers: false, raw: false }
    const { setName = 'sharded' } = await db.command({ hello: 1 }, options)
    const { cursor } = await db.command({ listCollections: 1, filter: { name: LANES.name } }, options)
    const [found] = (cursor as { readonly firstBatch: readonly Listed[] }).firstBatch
    return `${String(setName)} ${found?.info.uuid.toString('base64')}`
  }
}

function heldBy({ lane, owner, fence }: LaneLease): Document {
  return { _id: lane, owner, fence, $expr: { $gt: ['$leaseUntil', NOW] } }
}
