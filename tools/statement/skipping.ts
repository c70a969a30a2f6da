/**
 * Leaves out the rows that are not compared, and counts them.
 *
 * @module
 */

import type { StatementRow } from '../../src/admin/comparison/statement-row.ts'
import { numberOf, writtenAmount } from './amount.ts'
import { type Cells, idIn, plain, type Table, textAt } from './cells.ts'
import { chooseColumns } from './columns.ts'
import { objectionTo } from './filters.ts'
import { UNPAID } from './layouts/generic.ts'
import { DECIMALS, quoted, ROLES, StatementError, type StatementOptions } from './options.ts'
import type { Values } from './values.ts'

/** Numbers of rows, by the reason. */
export interface LeftOut {
  readonly skipped: Map<string, number>
  /** These may be payments. */
  readonly unknown: Map<string, number>
  /** These say that a call which is recorded as done has failed. */
  readonly failed: Map<string, number>
  /** The stored ids of payments that have ended without moving money. */
  readonly unpaid: Set<string>
  onRefund?: ((row: StatementRow) => void) | undefined
}

const REASONS_MAX = 30
const NAMING = ['id', 'key', 'reference'] as const
const NO_PAYMENT = 'totals and notes'
const TOTAL =
  /^(?:(?:grand |sub-?)?totals?|(?:opening|closing|starting|ending) balance|sum|summe|gesamt\p{L}*|totaal|totale|somme|suma)(?:$|[\s:(])/iu

/** Counts the rows that it leaves out, and refuses those whose cells may stand in the wrong columns. */
export function paymentTest({ header }: Table, values: Values, options: StatementOptions, leftOut: LeftOut) {
  let named = values.columns
  let [fields, surplus] = [header.length, undefined as number | undefined]

  function reasonToSkip(row: Cells): string | undefined {
    const { at, filters, layout, bodyAt, partAt } = values.columns
    const { cells } = row
    if (bodyAt !== undefined && cells[bodyAt] !== layout.body?.[1]) return NO_PAYMENT
    const naming = NAMING.find((role) => role in at) ?? 'id'
    const [id, date] = [values.cell(row, naming) || values.cell(row, 'key'), values.cell(row, 'date')]
    const isDated = /\d/.test(date)
    // A dated row with more than the word may be a payment of "Total Care Ltd".
    const hasTotal = () =>
      cells.some((cell = '') => TOTAL.test(cell) && !(isDated && /\p{L}/u.test(cell.replace(TOTAL, ''))))
    if (TOTAL.test(id) || ((id === '' || ('date' in at && !isDated)) && hasTotal())) return NO_PAYMENT
    if (header.length > 1 && cells.filter(Boolean).length === 1 && !/^[\w.-]+$/.test(id)) return NO_PAYMENT
    if (header.every((name, column) => name === cells[column])) return 'repeated headers'
    if (row.numbers === undefined && (id !== '' || isDated)) checkWidth(row)
    const objection = objectionTo(cells, filters)
    if (objection !== undefined) {
      const reason = `${header[objection.at]} ${quoted(objection.value)}`
      if (objection.isUnknown && (id !== '' || isDated) && !hasOtherSign(row)) count(leftOut.unknown, reason)
      if (layout.lateFailure?.test(plain(objection.value)) && values.stored?.callOf(id) !== undefined) {
        count(leftOut.failed, `${quoted(id)} (${reason})`)
      } else if (UNPAID.test(plain(objection.value)) && !hasOtherSign(row) && values.stored?.callOf(id) !== undefined) {
        leftOut.unpaid.add(id)
      }
      if (!UNPAID.test(plain(objection.value))) noteRefund(row)
      values.learnFrom(row)
      return reason
    }
    // The account's own purchases have the types of payments.
    if (layout.name !== undefined && options.where === undefined && hasOtherSign(row)) {
      values.learnFrom(row)
      noteRefund(row)
      return 'money in the other direction'
    }
    if (id !== '') return undefined
    if (partAt !== undefined && at.id === partAt) return 'steps before the capture'
    if (!isDated && ('date' in at || values.cell(row, 'reference') === '')) return 'no id'
    const column = values.name(naming)
    throw new StatementError('the row has no id. Use --column id=NAME or --where', {
      line: row.line,
      column,
      option: 'column',
    })
  }

  /** A skipped row must not settle the decimal separator, or be refused for it. So both readings are passed on. */
  function noteRefund(row: Cells): void {
    if (leftOut.onRefund === undefined || options.sign === 'negative' || !hasOtherSign(row)) return
    const [digits = '', reference] = [writtenAmount(values.cell(row, 'amount'))?.digits, values.cell(row, 'reference')]
    const ids = values.columns.ids.map((at) => idIn(textAt(row, at)))
    for (const number of DECIMALS.flatMap((decimal) => numberOf(digits, decimal, undefined) ?? [])) {
      for (const id of ['', ...ids]) leftOut.onRefund({ id, reference, amount: `-${number}`, line: row.line })
    }
  }

  /** Such a row is not compared, whatever its other cells mean. */
  function hasOtherSign(row: Cells): boolean {
    const [text, isNegative] = [values.cell(row, 'amount'), options.sign === 'negative']
    // Most rows need not be parsed for this.
    if (values.columns.layout.isUnsigned || (!isNegative && /^[\d.,]*$/.test(text))) return false
    return writtenAmount(text)?.isNegative === !isNegative
  }

  /** Empty cells at the end may be left out, or be added to each row. */
  function checkWidth({ cells, line }: Cells): void {
    const { at, filters } = values.columns
    const needed = [at.id, at.amount, at.currency, at.date, at.time, at.zone, ...filters.map((filter) => filter.at)]
    const extra = cells.slice(header.length)
    surplus ??= extra.length
    if (extra.length === surplus && !extra.some(Boolean) && needed.every((column = 0) => column < cells.length)) return
    const cause = 'A cell with a separator in it may lack its quotes, or the file is cut off'
    throw new StatementError(`the row has ${cells.length} cells, and the header ${header.length}. ${cause}`, { line })
  }

  function takeNewFields({ line }: Cells): void {
    const [before, now] = [named, chooseColumns(header, options)]
    const changed = ROLES.find((role) => role in before.at && before.at[role] !== now.at[role])
    if (changed !== undefined) {
      const problem = `a later line has another field for the ${changed}. Choose one with --column ${changed}=NAME`
      throw new StatementError(problem, { line, column: values.name(changed), option: 'column' })
    }
    const { at, ids } = values.columns
    const isTried = at.id !== undefined && at.id !== before.at.id
    const tried = ROLES.filter((role) => at[role] !== before.at[role]).map((role) => [role, at[role]])
    values.columns = { ...now, at: { ...now.at, ...Object.fromEntries(tried) }, ids: isTried ? ids : now.ids }
    named = now
    fields = header.length
  }

  return (row: Cells): boolean => {
    if (header.length > fields) takeNewFields(row)
    if (!row.cells.some(Boolean)) return false
    const reason = reasonToSkip(row)
    if (reason === undefined) return true
    count(leftOut.skipped, reason)
    return false
  }
}

function count(counts: Map<string, number>, reason: string): void {
  const counted = counts.has(reason) || counts.size < REASONS_MAX ? reason : 'other reasons'
  counts.set(counted, (counts.get(counted) ?? 0) + 1)
}
