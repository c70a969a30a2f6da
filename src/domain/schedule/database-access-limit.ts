/**
 * Database access limit: what the schedules of one `createOnce` share, so that thousands of them leave the pool to other work.
 *
 * They check the store once and use it in turns. The more of them there are, the less often each one looks while no tick of it is
 * due. Every look shows the database's clock, so all of them still notice soon that it has jumped, or that an outage is over.
 *
 * @module
 */

import type { Store } from '../../contracts/store/store.ts'
import type { ProgressRecord } from '../../contracts/store/stream-and-schedule-progress.ts'
import { isOnceError } from '../../shared/errors.ts'
import type { Wake } from '../../shared/wakeable-sleep.ts'
import { type Announce, presence } from '../process/presence.ts'
import { YieldWhenBusy } from './yield-when-busy.ts'

/** Schedules that use the store at once. With one, a tick that waits for a lock would hold up all others. */
export const TURNS_MAX = 2
/** Each further schedule adds up to this to a pause, so that together they look about ten times a second. */
const SPACING_MS = 200
/** The clocks of the database and of the process may move apart by this much between two looks. */
const JUMP_MS = 1_000
/** The schedules of a crashed process count as living for this long. */
const LIFE_MS = 30_000

interface Waiter {
  resolve(hasTurn: boolean): void
  reject(error: unknown): void
}

const limits = new WeakMap<object, ConcurrencyLimit>()

export function concurrencyLimitOf(engine: { readonly store: Store<unknown> }): ConcurrencyLimit {
  const limit = limits.get(engine) ?? new ConcurrencyLimit(engine.store)
  limits.set(engine, limit)
  return limit
}

/** A schedule is known by the `Wake` of its loop. */
export class ConcurrencyLimit {
  readonly announce: Announce
  readonly #store: Store<unknown>
  readonly #running = new Set<Wake>()
  readonly #failing = new Set<Wake>()
  readonly #waiters = new Map<Wake, Waiter>()
  readonly #yieldWhenBusy = new YieldWhenBusy(this.#waiters)
  #turns = 0
  /** Turns in a row that have found the store unavailable. */
  #unavailable = 0
  #check: Promise<unknown> | undefined
  /** The database's clock minus that of the process lies in this range. */
  #offset: { readonly minMs: number; readonly maxMs: number } | undefined

  constructor(store: Store<unknown>) {
    this.#store = store
    this.announce = presence(store, 'schedules', LIFE_MS)
  }

  /** A check that has passed counts as long as a schedule runs and none fails. */
  check(): Promise<unknown> {
    this.#check ??= this.#store.check().catch((error: unknown) => {
      this.#check = undefined
      throw error
    })
    return this.#check
  }

  join(schedule: Wake): void {
    this.#running.add(schedule)
  }

  leave(schedule: Wake): void {
    this.#running.delete(schedule)
    this.#failing.delete(schedule)
    if (this.#running.size === 0) this.#check = undefined
  }

  /**
   * Calls `turn` after the schedules that asked earlier.
   *
   * @param spareMs - How long the schedule can wait without losing a tick.
   * @returns undefined after `withdraw`.
   * @throws {OnceError} Also STORE_UNAVAILABLE of other schedules: each one would otherwise wait for its own time-out.
   */
  async inTurn<T>(schedule: Wake, spareMs: () => number, turn: () => Promise<T>): Promise<T | undefined> {
    if (this.#turns < TURNS_MAX) this.#turns += 1
    else if (!(await this.#wait(schedule, spareMs()))) return undefined
    try {
      const result = await turn()
      this.#unavailable = 0
      return result
    } catch (error) {
      this.#unavailable = isOnceError(error, 'STORE_UNAVAILABLE') ? this.#unavailable + 1 : 0
      if (this.#unavailable > TURNS_MAX) this.#failWaiters(error)
      throw error
    } finally {
      const resting = this.#yieldWhenBusy.rest()
      if (resting === undefined) this.#passOn()
      else void resting.then(() => this.#passOn())
    }
  }

  async read(id: string): Promise<ProgressRecord> {
    const askedMs = performance.now()
    const record = await this.#store.progress.read(id)
    const [before, offset] = [this.#offset, { minMs: record.nowMs - performance.now(), maxMs: record.nowMs - askedMs }]
    this.#offset = offset
    if (before !== undefined && (offset.minMs > before.maxMs + JUMP_MS || offset.maxMs < before.minMs - JUMP_MS)) {
      for (const schedule of this.#running) schedule.notify()
    }
    return record
  }

  /** The pause of a schedule that has no due tick. */
  idleMs(pollMs: number): number {
    return spaced(pollMs, this.#running.size)
  }

  /** @returns the pause before its next try. It ends early if another schedule recovers. */
  failed(schedule: Wake, backoffMs: number): number {
    this.#check = undefined
    return spaced(backoffMs, this.#failing.add(schedule).size)
  }

  succeeded(schedule: Wake): void {
    if (!this.#failing.delete(schedule)) return
    for (const other of this.#failing) other.notify()
    this.#failing.clear()
  }

  /** Ends the wait of a schedule that stops. */
  withdraw(schedule: Wake): void {
    this.#waiters.get(schedule)?.resolve(false)
    this.#waiters.delete(schedule)
  }

  #passOn(): void {
    const [next] = this.#waiters
    if (next === undefined) this.#turns -= 1
    else {
      this.#waiters.delete(next[0])
      next[1].resolve(true)
    }
  }

  #failWaiters(error: unknown): void {
    for (const waiter of this.#waiters.values()) waiter.reject(error)
    this.#waiters.clear()
  }

  #wait(schedule: Wake, spareMs: number): Promise<boolean> {
    this.#yieldWhenBusy.joining(spareMs)
    return new Promise((resolve, reject) => this.#waiters.set(schedule, { resolve, reject }))
  }
}

function spaced(leastMs: number, schedules: number): number {
  return Math.max(leastMs, Math.round(Math.random() * (schedules - 1) * SPACING_MS))
}
