/**
 * Verdict counts: the totals of a comparison, and the report that is made from them.
 *
 * @module
 */

import type { MatchVerdict } from './matching.ts'
import type { ComparedCall, CompareReport, Difference } from './options-and-report-types.ts'
import { DOUBTS, type Doubt, INCONCLUSIVE, KEEP_LONGER, NO_CALLS, NO_MATCH, NOTES, PARTLY } from './sentences.ts'

const DIFFERENCES_MAX = 1_000
const UNDECIDED_MAX = 100

export class VerdictCounts {
  calls = 0
  outsideCalls = 0
  rows = 0
  total = 0
  unreadable = 0
  #matched = 0
  #unknownWithoutCall = 0
  readonly #differences: Difference[] = []
  readonly #counts = { missing: 0, unknown: 0, twice: 0, amount: 0, 'failed-but-charged': 0, 'in-doubt': 0 }
  readonly #apart = { edgeRows: 0, edgeCalls: 0, expiredRows: 0, otherSignRows: 0, unmatchableCalls: 0, accounted: 0 }
  readonly #undecided: Record<Doubt, ComparedCall[]> = {
    otherCall: [],
    similarRow: [],
    unnamed: [],
    omitted: [],
    uncovered: [],
    edge: [],
  }

  /** Returns the verdict if it is a difference. */
  add(verdict: MatchVerdict | undefined): Difference | undefined {
    if (verdict === undefined) return undefined
    if (verdict === 'matched') this.#matched += 1
    else if (typeof verdict === 'string') this.#apart[verdict] += 1
    else if ('doubt' in verdict) {
      this.#apart[verdict.doubt === 'edge' ? 'edgeCalls' : 'unmatchableCalls'] += 1
      const alike = this.#undecided[verdict.doubt]
      if (alike.length < UNDECIDED_MAX) alike.push(verdict.call)
    } else {
      this.#counts[verdict.kind] += 1
      if (verdict.kind === 'unknown' && verdict.call === null) this.#unknownWithoutCall += 1
      if (++this.total <= DIFFERENCES_MAX) this.#differences.push(verdict)
      return verdict
    }
    return undefined
  }

  /** @param hasCalls - The store has a call of the effect, in any period. */
  report(hasCalls: boolean, remarks: readonly string[], unchecked: readonly string[] = []): CompareReport {
    const { calls, outsideCalls, rows, total, unreadable } = this
    const apart = this.#apart
    const uncompared = apart.edgeRows + apart.expiredRows + apart.otherSignRows
    const isVoid = (rows > 0 || !hasCalls) && rows === uncompared
    const isPartial = apart.edgeRows + apart.expiredRows + apart.unmatchableCalls + unreadable + unchecked.length > 0
    const notes = Object.entries({ ...apart, unreadable })
      .filter(([, count]) => count > 0)
      .map(([reason, count]) => `${NOTES[reason as keyof typeof NOTES]}: ${count}.`)
    notes.push(...unchecked, ...remarks)
    if (!hasCalls) notes.push(NO_CALLS)
    else if (apart.expiredRows > 0) notes.push(KEEP_LONGER)
    if (isVoid) notes.push(INCONCLUSIVE)
    else if (calls > 0 && rows > 0 && rows === uncompared + this.#unknownWithoutCall) notes.push(NO_MATCH)
    if (isPartial && !isVoid) notes.push(PARTLY)
    const undecided = Object.entries(this.#undecided).flatMap(([doubt, alike]) =>
      alike.map((call) => ({ call, sentence: DOUBTS[doubt as Doubt] })),
    )
    const found = { matched: this.#matched, total, counts: this.#counts, differences: this.#differences }
    return { calls, outsideCalls, rows, ...found, apart, undecided, isInconclusive: isVoid || isPartial, notes }
  }
}
