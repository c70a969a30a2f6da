/**
 * Queue: the transactions of this process that wait for one thing. Waiters send nothing to the server.
 *
 * Its order under overload is that of PostgreSQL's connections (../../waiting/lines.ts).
 *
 * @module
 */

import type { Wake } from '../../../../shared/wake.ts'
import { type InLine, Lines } from '../../waiting/lines.ts'
import type { Party } from '../transaction/contender.ts'

const WAITERS_MAX = 10_000
/** Some callers close without reading the response. Their request is dropped only if it has so many others before it. */
export const CROWD = 9
const LOOK_MS = 100
/** How long a request waits while most others time out. */
const FLOOD_WAIT_MS = 1_000

/** One wait of a transaction. */
export interface Wait {
  readonly party: Party
  /** A ring makes the waiter call `isOver` at once. */
  readonly wake: Wake
  isOver(): boolean
}

/** `shed`: refused because of an overload. */
export type Entry = 'entered' | 'over' | 'shed'

export class Queue {
  readonly #holdersMax: number
  #holders = 0
  #waiters = 0
  #lines: Lines<InLine & { admit(): void }> | undefined

  constructor(holdersMax: number) {
    this.#holdersMax = holdersMax
  }

  get isEmpty(): boolean {
    return this.#holders === 0
  }

  tryEnter(): boolean {
    if (this.#holders >= this.#holdersMax) return false
    this.#holders += 1
    return true
  }

  /** Call it after `tryEnter` has failed. */
  async enter(wait: Wait): Promise<Entry> {
    const { scope, line, watchCaller } = wait.party
    const lines = (this.#lines ??= new Lines(WAITERS_MAX))
    const hasLeft = this.#holders + this.#waiters >= CROWD ? watchCaller?.() : undefined
    const shedAtMs = line === 'request' && lines.isFlooded ? performance.now() + FLOOD_WAIT_MS : Infinity
    let entry: Entry | undefined
    const end = (how: Entry) => {
      entry = how
      this.#waiters -= 1
      wait.wake.ring()
    }
    const waiter = { scope, line, admit: () => end('entered'), refuse: () => end('shed') }
    this.#waiters += 1
    lines.add(waiter)
    for (;;) {
      await wait.wake.sleep(LOOK_MS)
      const isGone = hasLeft?.() === true
      if (isGone) lines.callerLeft()
      const isShed = isGone || performance.now() >= shedAtMs
      if (entry === undefined && (isShed || wait.isOver())) {
        lines.timedOut(waiter)
        end(isShed ? 'shed' : 'over')
      }
      if (entry !== undefined) return entry
    }
  }

  /** The next waiter inherits the place, so that no newcomer can pass it. */
  leave(): void {
    const next = this.#lines?.first
    if (next === undefined) this.#holders -= 1
    else this.#lines?.take(next)
    next?.admit()
  }
}
