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

/** `Created (UTC)` and `created_utc` are one name. */
export const plain = (name: string): string => name.toLowerCase().replace(/[^\p{L}\p{N}]/gu, '')

export function textAt({ cells }: Cells, at: number | undefined): string {
  return at === undefined ? '' : unguarded(cells[at]?.trim() ?? '')
}

/** Exports write ="007" or `007 so that a spreadsheet keeps the text. */
export function unguarded(text: string): string {
  if (text.startsWith('`')) return text.slice(1)
  return text.startsWith('="') && text.endsWith('"') ? text.slice(2, -1) : text
}

/** Programs that took an id for a number have written '007 or 4711.0. */
export const idIn = (text: string): string => text.replace(/^'(\d+)$|^(\d{3,15})\.0$/, '$1$2')
