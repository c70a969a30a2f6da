/**
 * Wait for locks: where one work waits, before its transaction and after a conflict.
 *
 * @module
 */

import type { Reporter } from '../../../../shared/reporter.ts'
import { backoffMs, pause } from '../../../../shared/waiting.ts'
import { Wake } from '../../../../shared/wakeable-sleep.ts'
import type { Party } from '../transaction/contention-interface.ts'
import { type LockRoom, Locks, type WaitEnd } from './locks.ts'
import type { Entry, Queue, Wait } from './queue.ts'
import type { RouteStatistics } from './route-statistics.ts'

/** Longer than the poll for a lock, because each try repeats the transaction. */
const AGAIN = { minMs: 2, maxMs: 128 }
/** The first of a queue has met another process, which probably has a queue too. */
const AGAIN_AS_FIRST = { minMs: 32, maxMs: 128 }
/** One lock for all routes that have lost requests, because they may have lost them to each other. */
const SINGLE = ['single']
/** The queue of works whose conflict was in a call that the store does not see. */
const UNSEEN = ['unseen']
/** A request may want no busy document at all, so it begins after this time. If it then conflicts, it waits again. */
const SINGLE_WAIT_MS = 5_000
/** The works before it may want other documents, so a work tries again after this time. */
const UNSEEN_WAIT_MS = 3_000

/** What the works of one store share. */
export interface Arena extends LockRoom {
  readonly routeStatistics: RouteStatistics
  /** For `transactionsMax`. */
  readonly seats: Queue
  /** For a work whose calls the store does not see. */
  readonly reporter: () => Reporter | undefined
}

/** The locks that a call lacked. */
export interface Wanted {
  readonly names: readonly string[]
  /** Set for locks that are published. The route may turn out to only read the documents while the request waits. */
  readonly isNeeded?: () => boolean
}

export class Waits {
  readonly locks: Locks
  wasDeadlock = false
  isEnded = false
  readonly #arena: Arena
  readonly #party: Party
  readonly #wake: Wake = new Wake()
  readonly #sinceMs: number = performance.now()
  /** Apart from `locks`, which a deadlock releases. */
  #single: Locks | undefined
  #isSingle = false
  #hasSeat = false
  #pauses = 0

  constructor(arena: Arena, party: Party) {
    this.#arena = arena
    this.#party = party
    this.locks = new Locks(arena, this.#sinceMs)
  }

  /** False if the store is overloaded. */
  async admit(): Promise<boolean> {
    const { seats } = this.#arena
    const wait = within(
      this.#party.limitMs,
      this.#wait(() => false),
    )
    if (this.#takesSingle()) await this.#runSingly(within(SINGLE_WAIT_MS, wait))
    this.#hasSeat = seats.tryEnter() || (await seats.enter(wait)) === 'entered'
    return this.#hasSeat
  }

  /** The work gives up its seat, so that a hot document does not stop the works that want others. */
  async afterConflict(wanted: Wanted | undefined, isOver: () => boolean): Promise<Entry> {
    this.#leaveSeat()
    const wait = this.#wait(() => this.isEnded || isOver())
    if (!(wanted?.names ?? UNSEEN).some((name) => this.locks.isBusy(name))) await this.#pause(wanted)
    for (;;) {
      const end = await (wanted === undefined ? this.#queueUnseen(wait) : this.#take(wanted, wait))
      if (end === 'deadlock' && this.locks.hasPublished) {
        this.lost()
        this.wasDeadlock = true
      }
      if (this.isEnded) this.end()
      if (end !== 'deadlock') return end
      await this.locks.release()
    }
  }

  /** Waiting could not save this request. A deadlock has counted already. */
  lost(): void {
    if (this.#party.route !== undefined && !this.wasDeadlock) this.#arena.routeStatistics.lost(this.#party.route)
  }

  end(): void {
    this.isEnded = true
    this.#wake.notify()
    this.#leaveSeat()
    void this.locks.release().then(() => this.#single?.release())
  }

  #wait(isOver: () => boolean): Wait {
    return { party: this.#party, sinceMs: this.#sinceMs, wake: this.#wake, isOver }
  }

  /** The other writer is in no queue of this process. */
  #pause({ names, isNeeded }: Wanted = { names: UNSEEN }): Promise<void> {
    const { locks } = this
    const wasFirst = isNeeded === undefined && !locks.hasPublished && names.some((name) => locks.holds(name))
    for (const name of names) locks.hold(name)
    this.#pauses += 1
    return pause(backoffMs(this.#pauses, wasFirst ? AGAIN_AS_FIRST : AGAIN))
  }

  async #take(wanted: Wanted, wait: Wait): Promise<WaitEnd> {
    const { names, isNeeded } = wanted
    const end = await this.locks.queueFor(names, wait)
    if (end !== 'entered') return end
    // Otherwise the requests that were already waiting would go from one deadlock to the next.
    if (!this.locks.hasPublished && this.#takesSingle()) {
      await this.locks.release()
      const entry = await this.#runSingly(wait)
      return entry === 'entered' ? await this.#take(wanted, wait) : entry
    }
    if (isNeeded?.() === true) return await this.locks.pollFor(names, wait)
    if (isNeeded !== undefined) this.locks.drop(names)
    return end
  }

  /** A work that conflicts again goes to the end, because the others may want other documents. */
  #queueUnseen(wait: Wait): Promise<WaitEnd> {
    this.locks.drop(UNSEEN)
    return this.locks.queueFor(UNSEEN, within(UNSEEN_WAIT_MS, { ...wait, sinceMs: performance.now() }))
  }

  #takesSingle(): boolean {
    const { route } = this.#party
    if (route === undefined || this.#isSingle) return false
    return this.#single !== undefined || this.#arena.routeStatistics.takeSingle(route)
  }

  async #runSingly(wait: Wait): Promise<WaitEnd> {
    const single = (this.#single ??= new Locks(this.#arena, this.#sinceMs))
    const queued = await single.queueFor(SINGLE, wait)
    const end = queued === 'entered' ? await single.pollFor(SINGLE, wait) : queued
    this.#isSingle = end === 'entered'
    return end
  }

  #leaveSeat(): void {
    if (this.#hasSeat) this.#arena.seats.leave()
    this.#hasSeat = false
  }
}

function within(limitMs: number, wait: Wait): Wait {
  const untilMs = performance.now() + limitMs
  return { ...wait, isOver: () => performance.now() >= untilMs || wait.isOver() }
}
