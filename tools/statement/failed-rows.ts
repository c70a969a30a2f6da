/**
 * Failed rows: refuses a file in which a compared row names a failure, in a column that no rule reads.
 *
 * Such a row would prove a call in doubt. But the word may also be about something else, so only a person can skip the row.
 *
 * @module
 */

import type { StatementRow } from '../../src/admin/comparison/statement-row.ts'
import { type Cells, plain, type Table, textAt } from './cells.ts'
import { FAILURE, STATUS_COLUMN } from './layouts/generic.ts'
import { quoted, StatementError, type StatementOptions } from './options.ts'
import type { Values } from './values.ts'

/** The words of a cell before a reason, as in `Declined (51)`. Spares ids, amounts, dates and long texts a closer look. */
const WORDS = /^\D{4,40}?(?=$|[:(,;]| - | by )/

/** Call the result for each row that is compared. */
export function failureCheck({ header }: Table, values: Values, { sign }: StatementOptions) {
  /** Most columns repeat the value of the row above. */
  const above: (string | undefined)[] = []

  function isUnused(column: number): boolean {
    const { at, filters, layout } = values.columns
    if (Object.values(at).includes(column) || filters.some((filter) => filter.at === column)) return false
    // A known export also has columns about other things, such as the shop's own status of the order.
    return layout.name === undefined || STATUS_COLUMN.test(plain(header[column] ?? ''))
  }

  return ({ amount = '' }: StatementRow, row: Cells): void => {
    if (/[1-9]/.test(amount) && amount.startsWith('-') !== (sign === 'negative')) return
    for (const [column, cell = ''] of row.cells.entries()) {
      const words = cell === above[column] ? undefined : WORDS.exec(cell)?.[0]
      if (words === undefined) continue
      above[column] = cell
      if (!FAILURE.test(plain(words)) || !isUnused(column)) continue
      const advice =
        'Name the values of this column that mean a payment with --where, or * if it is about something else'
      const place = { line: row.line, column: header[column], option: 'where' } as const
      throw new StatementError(`${quoted(textAt(row, column))} may mean that this row has failed. ${advice}`, place)
    }
  }
}
