/**
 * Lanes: who owns a lane, and the fenced step of its owner. A step reads the lease, decides, and writes by its etag.
 *
 * @module
 */

import type {
  AcquireResult,
  LaneLease,
  LaneStep,
  LaneView,
  RenewResult,
} from '../../../../contracts/store/outbox/outbox-store.ts'
import { OnceError } from '../../../../shared/errors.ts'
import { backoffMs, pause } from '../../../../shared/waiting.ts'
import type { Account } from '../connection/call-runner.ts'
import { AGAIN } from '../connection/partition.ts'
import type { ChangeFeed } from './change-feed.ts'
import type { Move, ParkedList, Table } from './document-access.ts'
import type { Lease } from './documents.ts'

export interface Plan<Result> {
  readonly result: Result
  readonly lease?: Partial<Lease> | undefined
  readonly moves?: readonly Move[] | undefined
  /** The list that the moves were decided on. */
  readonly parkedList?: ParkedList | undefined
}

const RACES_MAX = 8
export const RACED: unique symbol = Symbol('raced')

/** Repeats a compare-and-set that lost its race. @returns RACED if it always did. */
export async function untilWon<Result>(attempt: () => Promise<Result | typeof RACED>): Promise<Result | typeof RACED> {
  for (let races = 1; ; races += 1) {
    const result = await attempt()
    if (result !== RACED || races === RACES_MAX) return result
    await pause(backoffMs(races, AGAIN))
  }
}

export async function mustWin<Result>(attempt: () => Promise<Result | typeof RACED>): Promise<Result> {
  const result = await untilWon(attempt)
  if (result !== RACED) return result
  throw new OnceError('STORE_UNAVAILABLE', `Other processes changed the relay's documents ${RACES_MAX} times in a row`)
}

export class Lanes {
  readonly #account: Account
  readonly #table: Table
  readonly #feed: ChangeFeed

  constructor(account: Account, table: Table, feed: ChangeFeed) {
    this.#account = account
    this.#table = table
    this.#feed = feed
  }

  isLive({ owner, untilMs }: Lease): boolean {
    return owner !== null && untilMs > this.#account.nowMs()
  }

  async views(): Promise<readonly LaneView[]> {
    const [{ progress }, read] = await Promise.all([this.#feed.known(), this.#table.leases()])
    const leases = read.map(({ lease }) => lease)
    const lanes = new Set([0, ...progress.lanes, ...leases.map(({ lane }) => lane)])
    return [...lanes]
      .sort((one, other) => one - other)
      .map((lane) => {
        const live = leases.find((lease) => lease.lane === lane && this.isLive(lease))
        return {
          lane,
          owner: live?.owner ?? null,
          leaseLeftMs: live ? Math.max(1, live.untilMs - this.#account.nowMs()) : 0,
        }
      })
  }

  async acquire(lane: number, owner: string, leaseMs: number): Promise<AcquireResult> {
    if ((await this.#feed.known()).isForeign) return { kind: 'foreign' }
    return await mustWin<AcquireResult>(async () => {
      const { lease: old, etag } = await this.#table.lease(lane)
      const nowMs = this.#account.nowMs()
      const heldUntilMs = Math.max(old.untilMs, old.wanted === null || old.wanted.by === owner ? 0 : old.wanted.untilMs)
      if (heldUntilMs > nowMs) return { kind: 'held', retryAfterMs: heldUntilMs - nowMs }
      const deaths = old.deaths + (old.owner !== null && old.owner !== owner ? 1 : 0)
      const lease = { ...old, owner, fence: old.fence + 1, untilMs: nowMs + leaseMs, deaths, wanted: null }
      if ((await this.#table.write([], { lease, etag })) !== 'all') return RACED
      return { kind: 'acquired', lease: { lane, owner, fence: lease.fence }, deaths }
    })
  }

  /** Renews the lease together with the moves of `decide`. @returns undefined if the lane is lost. */
  step<Result>(
    owned: LaneLease,
    leaseMs: number,
    decide: (lease: Lease, nowMs: number) => Plan<Result> | Promise<Plan<Result>>,
  ): Promise<Result | undefined> {
    return mustWin(async () => {
      const { lease: old, etag } = await this.#table.lease(owned.lane)
      if (!owns(owned, old) || !this.isLive(old)) return undefined
      const nowMs = this.#account.nowMs()
      const plan = await decide(old, nowMs)
      const lease = { ...old, ...plan.lease, untilMs: nowMs + leaseMs }
      return (await this.#table.write(plan.moves ?? [], { lease, etag }, plan.parkedList)) === 'all'
        ? plan.result
        : RACED
    })
  }

  async renew(owned: LaneLease, leaseMs: number, settled: boolean): Promise<RenewResult> {
    const wanted = await this.step(owned, leaseMs, (lease, nowMs) => ({
      result: (lease.wanted?.untilMs ?? 0) > nowMs,
      lease: settled ? { deaths: 0, alone: null } : {},
    }))
    return wanted === undefined ? { kind: 'lost', wanted: false } : { kind: 'done', wanted }
  }

  release(owned: LaneLease): Promise<LaneStep> {
    return mustWin<LaneStep>(async () => {
      const { lease: old, etag } = await this.#table.lease(owned.lane)
      if (!owns(owned, old)) return 'lost'
      const lease = { ...old, ...unclaimed(old), owner: null, untilMs: 0 }
      return (await this.#table.write([], { lease, etag })) === 'all' ? 'done' : RACED
    })
  }

  /** A busy owner may win every race. The relay asks again at its next poll. */
  async ask(by: string, waitMs: number): Promise<void> {
    await untilWon(async () => {
      const live = (await this.#table.leases()).filter(({ lease }) => this.isLive(lease))
      const heldBy = (owner: string | null) => live.filter(({ lease }) => lease.owner === owner).length
      const [richest] = live
        .filter(({ lease }) => heldBy(lease.owner) >= heldBy(by) + 2)
        .sort((one, other) => heldBy(other.lease.owner) - heldBy(one.lease.owner))
      const nowMs = this.#account.nowMs()
      if (richest === undefined || (richest.lease.wanted?.untilMs ?? 0) > nowMs) return undefined
      const lease = { ...richest.lease, wanted: { by, untilMs: nowMs + waitMs } }
      return (await this.#table.write([], { lease, etag: richest.etag })) === 'all' ? undefined : RACED
    })
  }

  async claimAlone(owned: LaneLease, leaseMs: number, seq: number): Promise<number> {
    const count = await this.step(owned, leaseMs, ({ alone, fence }, nowMs) => {
      const before = alone?.seq === seq ? alone.claims : []
      const claims = alone?.seq === seq && alone.fence === fence ? before : [...before, nowMs]
      return { result: claims.length, lease: { alone: { seq, fence, claims } } }
    })
    return count ?? 0
  }

  async unclaimAlone(owned: LaneLease, leaseMs: number): Promise<LaneStep> {
    return (
      (await this.step<LaneStep>(owned, leaseMs, (lease) => ({ result: 'done', lease: unclaimed(lease) }))) ?? 'lost'
    )
  }
}

function owns({ owner, fence }: LaneLease, lease: Lease): boolean {
  return lease.owner === owner && lease.fence === fence
}

function unclaimed({ alone, fence }: Lease): Partial<Lease> {
  return alone?.fence === fence ? { alone: { seq: alone.seq, fence: 0, claims: alone.claims.slice(0, -1) } } : {}
}
