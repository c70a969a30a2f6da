/**
 * Matching: gives each row to a call, and decides what differs. No input or output.
 *
 * @module
 */

import type { Period } from '../period.ts'
import { type CallTable, type Hashes, NAMES, type Name, ROWS_MAX } from './call-table.ts'
import type { ApartReason, Difference } from './report.ts'
import type { StatementRow } from './row.ts'
import { differenceOf, type Finding, unknownRow } from './sentences.ts'

export interface Bounds extends Period {
  readonly edgeMs: number
  readonly sign: 'positive' | 'negative'
  /** The records of earlier calls may have expired. */
  readonly keptSinceMs: number
}

export type Verdict = Difference | ApartReason | 'matched'

const DAY_MS = 86_400_000

export class Matching {
  readonly #calls: CallTable
  readonly #bounds: Bounds
  /** Each combination of names that a row without a call had. */
  readonly #strays = new Map<string, readonly Name[]>()
  /** The names in which a row has agreed with its call. A column of the statement can hold something else than its title says. */
  readonly #proven = new Set<Name>()

  constructor(calls: CallTable, bounds: Bounds) {
    this.#calls = calls
    this.#bounds = bounds
  }

  ofRow(row: StatementRow, line: number): Verdict {
    const { amount = '' } = row
    if (/[1-9]/.test(amount) && amount.startsWith('-') !== (this.#bounds.sign === 'negative')) return 'otherSignRows'
    const calls = this.#calls
    const hashes = calls.hashesOf(row)
    const call = this.#callOf(row, hashes)
    if (call === undefined) return this.#stray(row, hashes)
    const rows = Math.min(calls.rows.get(call) + 1, ROWS_MAX)
    calls.rows.set(call, rows)
    if (rows === 1) calls.firstLine.set(call, line)
    for (const name of NAMES) if (this.#agrees(call, name, hashes)) this.#proven.add(name)
    const finding = this.#findingOf(call, row, rows, hashes)
    if (finding === undefined) return 'matched'
    const isOpen = finding.is === 'applied' || finding.is === 'appliedAfterAll'
    return !isOpen && rows <= calls.accountedRows(call) ? 'accounted' : differenceOf(finding, calls.shown(call), row)
  }

  /** After the last row. Undefined if there is nothing to say about the call. */
  ofCall(call: number): Verdict | undefined {
    const calls = this.#calls
    const state = calls.state(call)
    if (calls.rows.get(call) > 0 || calls.zone(call) === 'outside' || state === 'failed' || state === 'notApplied') {
      return undefined
    }
    // Operations that share an own key share one row.
    if (this.#twins(call, 'providerKey').length > 0) return undefined
    if (calls.zone(call) === 'edge') return 'edgeCalls'
    if (state === 'done' && calls.accountedRows(call) === 0) return 'accounted'
    // "Not applied" leads to a new call, so it needs a statement that is known to name our calls.
    const canName = (name: Name) => calls.hash(call, name) !== 0 && (state === 'done' || this.#proven.has(name))
    const mayHaveRow = [...this.#strays.values()].some((names) => !names.some(canName))
    if (mayHaveRow || (state === 'inDoubt' && this.#proven.size === 0)) return 'unmatchableCalls'
    return differenceOf({ is: state === 'done' ? 'missing' : 'notApplied' }, calls.shown(call), null)
  }

  #callOf(row: StatementRow, hashes: Hashes): number | undefined {
    for (const name of NAMES) {
      const found = this.#calls.find(name, hashes[name])
      if (found.length === 0) continue
      const call = found.reduce((best, one) =>
        this.#fit(one, row, hashes) > this.#fit(best, row, hashes) ? one : best,
      )
      return (name === 'id' ? this.#ownerOf(row, hashes, call) : undefined) ?? call
    }
    return undefined
  }

  /** A person may have resolved `holder` with the id of another order's charge. That order must not seem uncharged. */
  #ownerOf(row: StatementRow, hashes: Hashes, holder: number): number | undefined {
    const calls = this.#calls
    if (calls.hash(holder, 'reference') === 0 || this.#agrees(holder, 'reference', hashes)) return undefined
    return calls
      .find('reference', hashes.reference)
      .find((call) => ['inDoubt', 'notApplied'].includes(calls.state(call)) && calls.hasSameMoney(call, row))
  }

  /** Ranks the calls that share a name, such as a refused and a successful payment of one order. */
  #fit(call: number, row: StatementRow, hashes: Hashes): number {
    const calls = this.#calls
    const state = calls.state(call)
    const mayBeApplied = state === 'done' || state === 'inDoubt'
    const byWeight = [
      this.#agrees(call, 'id', hashes),
      mayBeApplied,
      calls.rows.get(call) === 0,
      this.#agrees(call, 'reference', hashes),
      calls.hasSameMoney(call, row),
      // A call that is done has another id than this row, or the first line would have decided.
      hashes.id === 0 ? state === 'done' : calls.hash(call, 'id') === 0,
      calls.zone(call) !== 'outside',
    ]
    return byWeight.reduce((fit, holds) => 2 * fit + Number(holds), 0)
  }

  #findingOf(call: number, row: StatementRow, rows: number, hashes: Hashes): Finding | undefined {
    const calls = this.#calls
    if (rows > 1) {
      return { is: 'twice', firstLine: calls.firstLine.get(call), isRecorded: this.#agrees(call, 'id', hashes) }
    }
    const state = calls.state(call)
    if (state !== 'done')
      return { is: state === 'inDoubt' ? 'applied' : state === 'failed' ? 'failed' : 'appliedAfterAll' }
    const twins = [...this.#twins(call, 'providerKey'), ...this.#twins(call, 'reference')]
    const twin = twins.find((other) => calls.accountedRows(other) < 1)
    if (twin !== undefined) return { is: 'twin', firstLine: calls.firstLine.get(twin), other: calls.shown(twin).id }
    return calls.hasSameMoney(call, row) ? undefined : { is: 'amount' }
  }

  #stray(row: StatementRow, hashes: Hashes): Verdict {
    const names = NAMES.filter((name) => hashes[name] !== 0)
    this.#strays.set(names.join(), names)
    const { fromMs, toMs, edgeMs, keptSinceMs } = this.#bounds
    const { atMs, isDay = false } = row
    // Calls were read up to `edgeMs` beyond each end, and no other statement will list a row of this period.
    if (atMs !== undefined && (atMs < fromMs || atMs + (isDay ? DAY_MS : 1) > toMs)) return 'edgeRows'
    return (atMs ?? fromMs) - edgeMs < keptSinceMs ? 'expiredRows' : unknownRow(row)
  }

  #agrees(call: number, name: Name, hashes: Hashes): boolean {
    return hashes[name] !== 0 && hashes[name] === this.#calls.hash(call, name)
  }

  /** Other calls that share this name with the call, and have a row. */
  #twins(call: number, name: Name): number[] {
    const calls = this.#calls
    return calls.twinsOf(call, name).filter((other) => calls.rows.get(other) > 0)
  }
}
