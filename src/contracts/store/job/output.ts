/**
 * Output: what a job has emitted, or a route has written during its steps. Its rows are memos, so they are fenced, encrypted, erased and
 * purged as steps are. `steps` leaves them out.
 *
 * @module
 */

/** Digits of a fixed width follow, so the names sort in the order of the rows. Handlers cannot use such a name. */
export const OUTPUT_ROW = '#out:'

/** Sorts after the name of every row. */
export const OUTPUT_END = '#out:9999999999999999'

export interface OutputRequest {
  readonly id: string
  /** The name of the last row that the reader has, or `OUTPUT_ROW`. */
  readonly after: string
  /** The reader lacks that row, so the page begins with the last row whose name is not above `after`. */
  readonly isSeek?: boolean
}

export interface OutputRow {
  readonly name: string
  /** Null after an erasure. */
  readonly result: string | null
  readonly resultVersion: number
}

export interface OutputPage {
  /** Undefined if the operation has no record. No row is added after an outcome. */
  readonly state: 'processing' | 'unknown' | 'parked' | 'succeeded' | 'rejected' | undefined
  /** In their order. */
  readonly rows: readonly OutputRow[]
  /** Further rows may be stored already. */
  readonly isCut: boolean
}
