/**
 * The options and the report of `once.admin.compare`.
 *
 * @module
 */

import type { StatementRow } from './statement-row.ts'

export interface CompareOptions {
  /** The name in `op.effect`, or the names of all effects whose calls the statement lists. */
  readonly effect: string | readonly string[]
  /** Start of the period that the statement covers, milliseconds since 1970. */
  readonly fromMs: number
  /** End of that period, which is not part of it. */
  readonly toMs: number
  /** The field of the stored result that holds the `id` of a row, with dots for a path: `charge.id`. Default `id`. */
  readonly resultField?: string | undefined
  /** Which rows are compared: `negative` for refunds that the statement shows with a minus. Default `positive`. */
  readonly sign?: 'positive' | 'negative' | undefined
  /** How far the provider's time of a call can be from ours, milliseconds. Default 600_000; 0 to 30 days. */
  readonly edgeMs?: number | undefined
  /** Gets every difference, after the last row or 10,000 at a time. The comparison waits for a returned promise, and fails if the callback does. */
  readonly onDifference?: ((difference: Difference) => unknown) | undefined
  /** Called after every few thousand calls or rows. */
  readonly onProgress?: ((progress: CompareProgress) => void) | undefined
  /** Stops the comparison, which then throws the signal's reason. */
  readonly signal?: AbortSignal | undefined
}

/** The numbers so far. All calls are read before the first row. */
export interface CompareProgress {
  readonly calls: number
  readonly rows: number
  readonly differences: number
}

/**
 * - `missing`: a call is recorded as done, and has no row.
 * - `unknown`: a row has no call.
 * - `twice`: a further row for one call, key or reference, or a further call for one reference at any time.
 * - `amount`: a row has another amount or currency than the `facts` of its call.
 * - `failed-but-charged`: a call is recorded as refused or not applied, or was open when its operation was rejected, and has a row.
 * - `in-doubt`: a call has no known result, and the statement decides it.
 */
export type DifferenceKind = 'missing' | 'unknown' | 'twice' | 'amount' | 'failed-but-charged' | 'in-doubt'

export interface Difference {
  readonly kind: DifferenceKind
  /** Null for `unknown`, and for two rows of one order whose records may have expired. */
  readonly call: ComparedCall | null
  /** Of `twice`, the extra one. Null if the statement has no row for the call. Its text comes from the statement, so escape it for display. */
  readonly row: StatementRow | null
  /** What differs, and what to do before the command. It quotes no text of the statement. */
  readonly sentence: string
  /** The command that mends it. Words in capitals are to be replaced. Text of the row is quoted for a POSIX shell. */
  readonly command: string
  /** Set if `once.admin.resolve` mends it, with this proof. Other differences with a `call` take `accountForRows`. */
  readonly proof?: 'found' | 'notApplied' | undefined
}

export interface ComparedCall {
  /** Id of the operation. */
  readonly id: string
  readonly effect: string
  /** Start of the last attempt, to the second. */
  readonly atMs: number
  /** From `facts`, as a decimal like that of a row. */
  readonly amount?: string | undefined
  readonly currency?: string | undefined
  /** From `facts`. Escape it and the next two for display. */
  readonly reference?: string | undefined
  /** The provider's id, from the stored result. */
  readonly providerId?: string | undefined
  /** Only for a call without `providerId`. */
  readonly providerKey?: string | undefined
  /** The number of its rows up to this difference, for `once.admin.accountForRows`. */
  readonly rows: number
}

/** It can be passed to `JSON.stringify`. */
export interface CompareReport {
  /** Our calls in the period. */
  readonly calls: number
  /** Calls outside of the period that have a row. */
  readonly outsideCalls: number
  readonly rows: number
  /** Rows that agree with their call. */
  readonly matched: number
  /** The number of all differences, and of each kind. */
  readonly total: number
  readonly counts: Readonly<Record<DifferenceKind, number>>
  /** The first 1,000. `onDifference` gets all. */
  readonly differences: readonly Difference[]
  /** Rows and calls that are neither matched nor a difference. */
  readonly apart: Readonly<Record<ApartReason, number>>
  /** The calls of `edgeCalls` and `unmatchableCalls`: the first 100 for each reason, which the sentence gives. */
  readonly undecided?: readonly { readonly call: ComparedCall; readonly sentence: string }[] | undefined
  /**
   * Some rows or calls could not be checked, or no call has the effect's name. A `total` of 0 then proves nothing. `edgeCalls`
   * and `otherSignRows` do not count, because they belong to another comparison.
   */
  readonly isInconclusive: boolean
  /**
   * Set if no row names a call, or most amounts differ: a sentence that says so. The comparison is then inconclusive, and its
   * differences advise no refund, except for rows in a window of lost commits.
   */
  readonly misread?: string | undefined
  /** A sentence for each number of `apart` that is not 0, and for an inconclusive comparison. */
  readonly notes: readonly string[]
}

/**
 * - `edgeRows`: without a call, and outside of the period.
 * - `edgeCalls`: without a row, but within `edgeMs` of an end of the period.
 * - `expiredRows`: without a call, but so old that its record may have expired.
 * - `otherSignRows`: see `sign`.
 * - `unmatchableCalls`: without a row, but the statement may not cover them, or cannot decide them for another reason.
 * - `accounted`: differences that a person has accounted for.
 */
export type ApartReason = 'edgeRows' | 'edgeCalls' | 'expiredRows' | 'otherSignRows' | 'unmatchableCalls' | 'accounted'
