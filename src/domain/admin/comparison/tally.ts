/**
 * Tally: counts the verdicts of a comparison, and makes its report.
 *
 * @module
 */

import type { Verdict } from './matching.ts'
import type { CompareReport, Difference } from './report.ts'
import { INCONCLUSIVE, NO_CALLS, NO_MATCH, NOTES } from './sentences.ts'

const DIFFERENCES_MAX = 1_000

export class Tally {
  calls = 0
  rows = 0
  total = 0
  unreadable = 0
  #matched = 0
  readonly #differences: Difference[] = []
  readonly #counts = { missing: 0, unknown: 0, twice: 0, amount: 0, 'failed-but-charged': 0, 'in-doubt': 0 }
  readonly #apart = { edgeRows: 0, edgeCalls: 0, expiredRows: 0, otherSignRows: 0, unmatchableCalls: 0, accounted: 0 }

  add(verdict: Verdict): void {
    if (verdict === 'matched') this.#matched += 1
    else if (typeof verdict === 'string') this.#apart[verdict] += 1
    else {
      this.#counts[verdict.kind] += 1
      if (++this.total <= DIFFERENCES_MAX) this.#differences.push(verdict)
    }
  }

  /** @param hasCalls - The store has a call of the effect, in any period. */
  report(hasCalls: boolean): CompareReport {
    const { calls, rows, total, unreadable } = this
    const apart = this.#apart
    const uncompared = apart.edgeRows + apart.expiredRows + apart.otherSignRows
    const isInconclusive = (rows > 0 || !hasCalls) && rows === uncompared
    const notes = Object.entries({ ...apart, unreadable })
      .filter(([, count]) => count > 0)
      .map(([reason, count]) => `${NOTES[reason as keyof typeof NOTES]}: ${count}.`)
    if (!hasCalls) notes.push(NO_CALLS)
    if (isInconclusive) notes.push(INCONCLUSIVE)
    else if (calls > 0 && rows > 0 && rows === uncompared + this.#counts.unknown) notes.push(NO_MATCH)
    const found = { matched: this.#matched, total, counts: this.#counts, differences: this.#differences }
    return { calls, rows, ...found, apart, isInconclusive, notes }
  }
}
