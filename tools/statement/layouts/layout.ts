/**
 * A layout describes one export of a provider, as data.
 *
 * @module
 */

import type { Role } from '../options.ts'

/** Alternatives, of which the first that the header has is taken. A number is a position. */
export type Names = readonly (string | number)[]

/**
 * The meanings of a column's values, which are given in lower case and with only letters and digits.
 * A value that no pattern matches is unknown.
 */
export interface Rule {
  readonly column: Names
  /** Neither a payment nor a refund. It wins over the other patterns. */
  readonly other?: RegExp
  readonly payment?: RegExp
  readonly refund?: RegExp
  /** Fits a payment and a refund. */
  readonly both?: RegExp
  /** Only the part before the underscore has a meaning. */
  readonly isPrefix?: true
}

export interface Layout {
  readonly name?: string
  /** Where the columns and values were seen: a page, or the test files of a repository on GitHub. */
  readonly source?: string
  /** How to get a file that has all needed columns. */
  readonly howToExport?: string
  /** Columns that together only this export has. */
  readonly markers: readonly Names[]
  /** The export must have the `id` and the `amount`, and the column of its first rule. */
  readonly columns: Readonly<Partial<Record<Role, Names>>>
  /** A row is compared if each rule whose column the file has agrees. */
  readonly rules: readonly Rule[]
  /** Pairs of an amount and its currency. The first that a row fills is read in place of those in `columns`. */
  readonly money?: readonly (readonly [amount: string, currency: string])[]
  /** The amount in `columns` is in the currency of the balance, while our call named the customer's. */
  readonly isConverted?: true
  /** The rules tell a refund from a payment, and the amount's sign does not. */
  readonly isUnsigned?: true
  /** Amounts are in hundredths, whatever the currency. */
  readonly isHundredths?: true
  /** What this export means by an abbreviation of several zones, unless `--zone` says otherwise. */
  readonly zones?: ReadonlyMap<string, string>
  /** Only rows with this value in this column have the header's shape. */
  readonly body?: readonly [column: string, value: string]
  /** Stored ids that the export has only with other settings. */
  readonly optionalIds?: RegExp
  /** A payment has a row for each step. The step that comes first here is compared. */
  readonly steps?: { readonly column: Names; readonly order: readonly RegExp[] }
  /** Rows of one payment that differ in this column are parts, whose amounts add up. */
  readonly part?: Names
  /** Values of skipped rows which say that a payment has failed after its own row. */
  readonly lateFailure?: RegExp
  /** Why a call can have no row although it was applied. */
  readonly gap?: string
  /** The members that differ if refunds are compared. */
  readonly refunds?: Partial<Omit<Layout, 'refunds'>>
}

/** Matches a value that is one of these patterns, which spaces separate. */
export const oneOf = (...lines: string[]): RegExp => new RegExp(`^(?:${containing(...lines).source})$`)

export const containing = (...lines: string[]): RegExp => new RegExp(lines.join(' ').replaceAll(' ', '|'))
