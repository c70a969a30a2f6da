/**
 * What a comparison and the reader of a file (tools/statement) need of each other, besides the rows.
 *
 * @module
 */

import { type CallTable, type Hashes, NAMES } from './call-table.ts'
import type { ComparedCall } from './options-and-report-types.ts'
import type { StatementRow } from './statement-row.ts'

export interface StoredIds {
  /** One of the ids, which shows their form. */
  readonly example: string | undefined
  /** The call whose result has this id. Its currency is empty without facts. */
  callOf(id: string): { readonly atMs: number; readonly currency: string } | undefined
  hasReference(reference: string): boolean
  /** The first call with the row's key, id or reference. */
  callNamedBy(row: StatementRow): ComparedCall | undefined
  /** The same number for all rows that the comparison would count as one payment. 0 if no other row can be one with it. */
  paymentOf(row: StatementRow): number
}

export interface Omissions {
  /** The file may have had a call's row without the comparison getting it. */
  readonly mayLackRows: boolean
  /** A sentence for each thing in the file that could not be compared. */
  readonly unchecked: readonly string[]
  readonly failedRows?: FailedRows
}

export interface FailedRows {
  /** The stored ids that a skipped row shows as failed. */
  readonly ids: Iterable<string>
  /** The person has said that the application did not book them as paid. */
  readonly areAccepted: boolean
}

export interface FileRows extends AsyncIterable<StatementRow> {
  /** Called before the first row. */
  useStoredIds(stored: StoredIds): void
  /** Called before the first row. The callback gets the skipped rows with a minus, once for each of their ids. */
  onSkippedRefund(callback: (row: StatementRow) => void): void
  /** Called after the last row. */
  omissions(): Omissions
}

export function storedIdsOf(calls: CallTable): StoredIds {
  let first = 0
  while (first < calls.size && calls.hash(first, 'id') === 0) first++
  const firstNamed = (hashes: Hashes) => NAMES.flatMap((name) => calls.find(name, hashes[name]))[0]
  return {
    example: first < calls.size ? calls.shown(first).providerId : undefined,
    callOf(id) {
      const [call] = calls.find('id', calls.hashesOf({ id }).id)
      return call === undefined ? undefined : { atMs: calls.fromMs(call), currency: calls.currency(call) }
    },
    hasReference: (reference) => calls.find('reference', calls.hashesOf({ reference }).reference).length > 0,
    callNamedBy(row) {
      const call = firstNamed(calls.hashesOf(row))
      return call === undefined ? undefined : calls.shown(call)
    },
    paymentOf(row) {
      const hashes = calls.hashesOf(row)
      const call = firstNamed(hashes)
      return call === undefined ? hashes.reference || hashes.providerKey : calls.hash(call, 'reference') || -1 - call
    },
  }
}
