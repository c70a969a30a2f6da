/**
 * Row types: refuses a file of unknown layout in which a refund or a fee would pass for a second payment.
 *
 * Such rows often repeat the order's reference and have no minus. Only a person knows which types are payments.
 *
 * @module
 */

import type { StatementRow } from '../../src/admin/comparison/statement-row.ts'
import { hashOf } from '../../src/admin/comparison/typed-columns.ts'
import { type Cells, plain, type Table, textAt } from './cells.ts'
import { NO_PAYMENT, TYPE_COLUMN } from './layouts/generic.ts'
import { quoted, StatementError, type StatementOptions } from './options.ts'
import type { Values } from './values.ts'

/** A `Map` holds no more than 2 ** 24. */
const PAYMENTS_MAX = 10_000_000

/** Call the result for each row that is compared. */
export function typeCheck({ header }: Table, values: Values, { where = [], sign }: StatementOptions) {
  /** For each column of types: the hash of each payment's type. */
  const seen = new Map<number, Map<number, number>>()
  let fields = 0

  return (row: StatementRow, cells: Cells): void => {
    const { stored, columns } = values
    if (stored === undefined || columns.layout.name !== undefined) return
    for (; fields < header.length; fields++) {
      const name = plain(header[fields] ?? '')
      if (TYPE_COLUMN.test(name) && !where.some(([given]) => plain(given) === name)) seen.set(fields, new Map())
    }
    const isZero = row.amount !== undefined && !/[1-9]/.test(row.amount)
    const hasOtherSign = row.amount !== undefined && !isZero && row.amount.startsWith('-') !== (sign === 'negative')
    const payment = seen.size === 0 || hasOtherSign ? 0 : stored.paymentOf(row)
    if (payment === 0) return
    for (const [at, types] of seen) {
      const text = textAt(cells, at)
      const type = hashOf(plain(text), 0)
      const differs = (types.get(payment) ?? type) !== type
      // The row of the payment itself may be in an earlier statement.
      const isSuspect = isZero || (sign !== 'negative' && NO_PAYMENT.test(plain(text)))
      if (
        differs ||
        (isSuspect && stored.hasReference(row.reference ?? '') && stored.callOf(row.id ?? '') === undefined)
      ) {
        const reason = differs ? 'differs from an earlier row of the same payment' : 'may be no payment'
        const problem = `${quoted(text)} ${reason}. Name the values of this column that should be compared with --where`
        throw new StatementError(problem, { line: cells.line, column: header[at], option: 'where' })
      }
      if (types.size < PAYMENTS_MAX) types.set(payment, type)
    }
  }
}
