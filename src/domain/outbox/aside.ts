/**
 * Aside: rows that cannot be sent now. They are moved where their answers say, later rows of their keys behind them, and
 * tried again when their time has come. (SC28, I8)
 *
 * @module
 */

import type { ParkedRow } from '../../contracts/store/outbox.ts'
import type { Alone } from './alone.ts'
import type { OwnLease } from './own-lease.ts'
import type { RelaySettings } from './relay-options.ts'
import type { Flight, Window } from './window.ts'

/** Parked rows tried at once, and rows of their keys sent back at once. */
const DUE_MAX = 200
const RETURN_MAX = 2_000
/** How often the stopped keys are asked for again, in polls: operators change them too. */
const KEYS_EVERY_POLLS = 5
/** Between two looks for parked rows at least. Milliseconds. */
const LOOK_MIN_MS = 5

export interface AsideHost {
  readonly own: OwnLease
  readonly window: Window
  readonly alone: Alone
  /** Rows went back to their place in the outbox. */
  readonly returned: () => void
}

export class AsideRows {
  readonly #settings: RelaySettings
  readonly #host: AsideHost
  #dueAt = 0
  #keysAt = 0

  constructor(settings: RelaySettings, host: AsideHost) {
    this.#settings = settings
    this.#host = host
  }

  /** When to look for parked rows that are due. */
  get dueAt(): number {
    return this.#dueAt
  }

  /** When to ask again which keys are stopped. */
  get keysAt(): number {
    return this.#keysAt
  }

  /** Moves rows where their answers say. Each statement is one step; what failed is tried again. */
  async move(): Promise<void> {
    const { store, leaseMs } = this.#settings
    const { own, window, alone } = this.#host
    const aside = window.takeAside()
    try {
      if (aside.park.length > 0) {
        const at = performance.now()
        if (!own.answered(await store.park(own.lease, leaseMs, aside.park), at)) return
        this.#dueAt = aside.park.reduce((due, { delayMs }) => Math.min(due, at + delayMs), this.#dueAt)
        window.left(aside.park.splice(0))
      }
      if (aside.behind.length > 0) {
        const at = performance.now()
        if (!own.answered(await store.parkBehind(own.lease, leaseMs, aside.behind), at)) return
        window.left(aside.behind.splice(0).map((seq) => ({ seq })))
      }
      if (aside.quarantine.length > 0) {
        const at = performance.now()
        const { kind, next } = await store.quarantine(own.lease, leaseMs, aside.quarantine)
        if (!own.answered(kind, at)) return
        // The lowest row that was parked behind is due now.
        if (next.length > 0) this.#dueAt = 0
        if (aside.quarantine.some((row) => row.reason === 'poison')) alone.end()
        this.#keysAt = 0
        window.left(aside.quarantine.splice(0))
      }
      if (aside.sentParked.length > 0) await this.#settle(aside.sentParked)
    } catch (error) {
      window.giveBack(aside)
      // An answer was lost: what is stopped is the store's to say.
      this.#keysAt = 0
      throw error
    }
  }

  /** Parked rows that were sent; what waited behind them goes back to its place. */
  async #settle(sent: Flight[]): Promise<void> {
    const { store, leaseMs, history, emit } = this.#settings
    const { own, window, alone, returned } = this.#host
    const at = performance.now()
    const options = { history, progress: alone.left === 0, limit: RETURN_MAX }
    const seqs = sent.map((flight) => flight.seq)
    const { kind, next, moved } = await store.settleParked(own.lease, leaseMs, seqs, options)
    if (!own.answered(kind, at)) return
    window.release(
      sent.map((flight) => flight.orderingKey),
      next,
    )
    window.left(sent.splice(0))
    if (next.length > 0) this.#dueAt = 0
    if (moved > 0) returned()
    emit({ event: 'published', lane: own.lease.lane, count: seqs.length })
  }

  /** What is stopped is the store's to say: at the start, now and then, and after an answer was lost. */
  async refreshKeys(): Promise<void> {
    const { store, leaseMs, pollMs } = this.#settings
    const { own, window } = this.#host
    const at = performance.now()
    const { stops } = window
    const { kind, keys } = await store.stoppedKeys(own.lease, leaseMs)
    // When a message failed meanwhile, the answer does not know of it.
    if (!own.answered(kind, at) || window.stops !== stops) return
    window.stop(keys)
    this.#keysAt = at + pollMs * KEYS_EVERY_POLLS * (0.75 + Math.random() / 2)
    this.#dueAt = 0
  }

  /** Rows that the last look found were not sent. */
  lookAgain(): void {
    this.#dueAt = 0
  }

  /** Parked rows whose time has come; with `single` at most one. */
  async due(single: boolean): Promise<readonly ParkedRow[]> {
    const { store, bytesMax, pollMs } = this.#settings
    const { own, window } = this.#host
    const at = performance.now()
    const limit = single ? 1 : DUE_MAX
    const { rows, nextInMs } = await store.due(own.lease.lane, window.held(), limit, bytesMax)
    const nextMs = rows.length === limit ? LOOK_MIN_MS : Math.min(nextInMs ?? pollMs * 5, pollMs * 5)
    this.#dueAt = at + Math.max(LOOK_MIN_MS, nextMs)
    return rows
  }
}
