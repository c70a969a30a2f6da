/**
 * Statement coverage: decides from the rows whether a statement could list a call. The period is only a person's claim about the file,
 * which may have been cut in another zone, exported too early, or dated by a later settlement.
 *
 * @module
 */

import { DAY_MS } from '../../shared/time-units.ts'
import type { CallTable } from './call-table.ts'
import type { StatementRow } from './statement-row.ts'

/** Bounds the search for a gap, which would be quadratic after an outage. */
const NEIGHBOURS_MAX = 500

export class Coverage {
  readonly #calls: CallTable
  readonly #edgeMs: number
  /** The statement begins no later and ends no earlier than this. */
  #firstMs = Infinity
  #lastMs = -Infinity
  /** The longest time by which a row lies before and after the attempts of its call. */
  #leadMs = 0
  #lagMs = 0
  #hasRows = false
  #hasDates = false
  /** An empty text stands for a row without a currency. */
  readonly #currencies = new Set<string>()
  readonly #effects = new Set<string>()
  #cut: { start: boolean; end: boolean } | undefined

  constructor(calls: CallTable, edgeMs: number) {
    this.#calls = calls
    this.#edgeMs = edgeMs
  }

  /** Set if a row is further from its call than `edgeMs` allows. */
  get driftMs(): number | undefined {
    const driftMs = Math.max(this.#leadMs, this.#lagMs)
    return driftMs > this.#edgeMs ? driftMs : undefined
  }

  addRow({ atMs, isDay, currency = '' }: StatementRow, isCompared: boolean): void {
    this.#hasRows = true
    if (isCompared) this.#currencies.add(currency.toUpperCase())
    if (atMs === undefined) return
    this.#hasDates = true
    this.#firstMs = Math.min(this.#firstMs, isDay === true ? atMs + DAY_MS : atMs)
    this.#lastMs = Math.max(this.#lastMs, atMs)
  }

  addMatch(call: number, { atMs, isDay }: StatementRow): void {
    const calls = this.#calls
    this.#effects.add(calls.effect(call))
    const earliestMs = atMs ?? -Infinity
    const latestMs = (atMs ?? Infinity) + (isDay === true ? DAY_MS : 0)
    this.#leadMs = Math.max(this.#leadMs, calls.fromMs(call) - latestMs)
    this.#lagMs = Math.max(this.#lagMs, earliestMs - calls.toMs(call))
    // The call has the time of day that its row may lack.
    this.#firstMs = Math.min(this.#firstMs, Math.max(earliestMs, calls.toMs(call)))
    this.#lastMs = Math.max(this.#lastMs, Math.min(latestMs, calls.fromMs(call)))
  }

  /** After the last row. The period counts at each end, unless a call without a row lies well beyond the rows there. */
  couldList(call: number): boolean {
    const currency = this.#calls.currency(call)
    const listed = this.#currencies
    if (this.#hasRows && !(currency === '' ? listed.size > 0 : listed.has('') || listed.has(currency))) return false
    if (!this.#hasDates) return true
    const { start, end } = (this.#cut ??= this.#findCuts())
    return !(start && this.#roomBeforeMs(call) < 0) && !(end && this.#roomAfterMs(call) < 0)
  }

  /** "Not applied" leads to a new call, so it needs rows on both sides of every time that the call's row could have. */
  mustList(call: number): boolean {
    // Without dates only the period has exact ends, and the matched calls confirm it roughly.
    const roomMs = this.#hasDates ? (this.driftMs ?? this.#edgeMs) : -this.#edgeMs
    const isBetweenRows = this.#roomBeforeMs(call) >= roomMs && this.#roomAfterMs(call) >= roomMs
    return isBetweenRows && this.#effects.has(this.#calls.effect(call)) && !this.#isInGap(call)
  }

  #roomBeforeMs(call: number): number {
    return this.#calls.fromMs(call) - this.#leadMs - this.#firstMs
  }

  #roomAfterMs(call: number): number {
    return this.#lastMs - this.#lagMs - this.#calls.toMs(call)
  }

  #findCuts(): { start: boolean; end: boolean } {
    const cut = { start: false, end: false }
    for (let call = 0; call < this.#calls.size; call++) {
      if (!this.#lacksRow(call)) continue
      cut.start ||= this.#roomBeforeMs(call) < -this.#edgeMs
      cut.end ||= this.#roomAfterMs(call) < -this.#edgeMs
    }
    return cut
  }

  /** A successful call next to it has no row either. The table has the calls of the period in the order of time. */
  #isInGap(call: number): boolean {
    for (const step of [-1, 1]) {
      for (let other = call + step; Math.abs(other - call) <= NEIGHBOURS_MAX; other += step) {
        if (other < 0 || other >= this.#calls.size || this.#calls.rows.get(other) > 0) break
        if (this.#lacksRow(other)) return true
      }
    }
    return false
  }

  #lacksRow(call: number): boolean {
    const calls = this.#calls
    const isExpected = calls.state(call) === 'done' && calls.zone(call) === 'inside' && calls.accountedRows(call) !== 0
    return isExpected && calls.rows.get(call) === 0
  }
}
