/**
 * Misread check: withholds the advice of differences if the statement as a whole does not fit the calls. A wrong column makes a
 * difference of every row, and a person who follows the advice would refund payments that were right.
 *
 * Only the last row settles that, so the differences wait before they are passed on.
 *
 * @module
 */

import type { LostWindows } from './lost-windows.ts'
import type { Matching } from './matching.ts'
import type { CompareOptions, CompareReport, Difference } from './options-and-report-types.ts'
import { MISREAD } from './sentences.ts'

/** At this bound, the rows so far decide for the waiting differences. */
const WAITING_MAX = 10_000

export class MisreadCheck {
  readonly #matching: Matching
  readonly #lost: LostWindows
  readonly #onDifference: CompareOptions['onDifference']
  readonly #waiting: Difference[] = []
  /** A row has no call, and no lost window explains that. */
  #hasStrangers = false

  constructor(matching: Matching, lost: LostWindows, onDifference: CompareOptions['onDifference']) {
    this.#matching = matching
    this.#lost = lost
    this.#onDifference = onDifference
  }

  async add(difference: Difference): Promise<void> {
    const { call, row } = difference
    this.#hasStrangers ||= call === null && !this.#isLost(difference)
    // The source of the rows may fill one object again and again.
    if (this.#waiting.push({ ...difference, row: row && { ...row } }) === WAITING_MAX) await this.passOn()
  }

  async passOn(): Promise<void> {
    for (const difference of this.#waiting.splice(0)) await this.#onDifference?.(this.#checked(difference))
  }

  applyTo(report: CompareReport): CompareReport {
    const misread = this.#cause
    if (misread === undefined) return report
    return {
      ...report,
      differences: report.differences.map((one) => this.#checked(one)),
      isInconclusive: true,
      misread,
    }
  }

  get #cause(): string | undefined {
    if (this.#matching.mostAmountsDiffer) return MISREAD.amounts
    return this.#hasStrangers && !this.#matching.hasNamedCall ? MISREAD.names : undefined
  }

  /** A proof rests on names that have matched, and an open call would be made again without it. */
  #checked(difference: Difference): Difference {
    const isKept = this.#cause === undefined || difference.proof !== undefined || this.#isLost(difference)
    return isKept ? difference : { ...difference, sentence: MISREAD.advice }
  }

  #isLost({ row }: Difference): boolean {
    return row !== null && this.#lost.mayCover(row)
  }
}
