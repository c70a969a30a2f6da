/**
 * A file as a table of text, before any cell has a meaning.
 *
 * @module
 */

export interface Cells {
  readonly cells: readonly (string | undefined)[]
  /** Where the row begins. */
  readonly line: number
  /** The positions of JSON numbers, whose decimal separator is not in doubt. */
  readonly numbers?: readonly number[]
}

export interface Table {
  readonly format: string
  /** It grows if a late line of JSON brings a new field. */
  readonly header: readonly string[]
  /** Many rows at a time. */
  readonly rows: AsyncIterable<readonly Cells[]>
}
