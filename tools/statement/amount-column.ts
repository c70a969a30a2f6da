/**
 * Chooses the column and the unit of amounts by trying those of the stored calls. A file of unknown layout often has an amount twice,
 * as charged and after a conversion, and no name says whether it counts cents.
 *
 * The column with the usual name stays unless most of its amounts differ. Another column may only repeat our request, and would hide
 * the few payments that are really wrong.
 *
 * @module
 */

import type { StoredIds } from '../../src/admin/comparison/file-reader-interface.ts'
import type { ComparedCall } from '../../src/admin/comparison/options-and-report-types.ts'
import { decimalsOf } from '../../src/admin/minor-unit-conversion.ts'
import { currencyOf, numberOf, shifted, writtenAmount } from './amount.ts'
import { type Cells, idIn, textAt } from './cells.ts'
import { isNamedMinor } from './columns.ts'
import { DECIMALS, quoted, type Role, type StatementOptions } from './options.ts'
import type { Values } from './values.ts'

const TRIED_ROWS_MAX = 200
/** One amount that differs is no reason to doubt a column. */
const CALLS_TO_REPLACE_MIN = 2

interface Pair {
  readonly row: Cells
  readonly call: ComparedCall
}

/** Call it after the columns of ids are chosen. */
export function chooseAmounts(
  header: readonly string[],
  rows: readonly Cells[],
  values: Values,
  options: StatementOptions,
): void {
  const { stored, columns } = values
  const { amount: usual, currency, ...others } = columns.at
  const pairs = stored === undefined ? [] : pairsOf(rows, values, stored, options)
  const calls = countCalls(pairs)
  if (calls < (usual === undefined ? 1 : CALLS_TO_REPLACE_MIN)) return
  const free = [...header.keys()].filter((at) => !Object.values(others).includes(at))

  const amounts = (options.column?.amount === undefined ? free : [usual ?? -1]).flatMap((at) =>
    unitsOf(header[at] ?? '', options).map((isMinor) => {
      const agreeing = pairs.filter(({ row, call }) => isAmountOf(call, textAt(row, at), isMinor, options))
      return { at, isMinor, hits: countCalls(agreeing) }
    }),
  )
  const amount = confirmed(amounts, usual, calls)
  if (amount === undefined) return
  const isNewUnit = amount.isMinor && unitsOf(header[amount.at] ?? '', options).length > 1
  if (amount.at === usual && !isNewUnit) return

  const currencies = (options.column?.currency === undefined ? free : []).map((at) => ({
    at,
    hits: countCalls(pairs.filter(({ row, call }) => currencyOf(textAt(row, at)) === call.currency)),
  }))
  const paired = confirmed(currencies, currency, calls)
  values.columns = { ...columns, at: { ...columns.at, amount: amount.at, ...(paired && { currency: paired.at }) } }
  values.isMinor = amount.isMinor
  const unit = isNewUnit ? ' as cents or other minor units' : ''
  values.notes.add(
    `The column ${quoted(values.name('amount'))} is read${unit} for the amounts, because most calls agree with it. --column amount=NAME names another.`,
  )
}

/** A refund has the names of its payment, so rows with the other sign are left out. */
function pairsOf(rows: readonly Cells[], values: Values, stored: StoredIds, { sign }: StatementOptions): Pair[] {
  const pairs: Pair[] = []
  for (const row of rows) {
    if (writtenAmount(values.cell(row, 'amount'))?.isNegative === (sign !== 'negative')) continue
    const nameIn = (role: Role) => idIn(values.cell(row, role))
    const call = stored.callNamedBy({ id: nameIn('id'), providerKey: nameIn('key'), reference: nameIn('reference') })
    if (call?.amount !== undefined) pairs.push({ row, call })
    if (pairs.length === TRIED_ROWS_MAX) break
  }
  return pairs
}

/** Calls count and not rows, because a payment's fees may have its id too. */
const countCalls = (pairs: readonly Pair[]): number => new Set(pairs.map(({ call }) => call.id + call.effect)).size

/** Whether the column can count minor units. Whole units come first, and win a tie. */
function unitsOf(name: string, { minorUnits }: StatementOptions): boolean[] {
  if (minorUnits !== undefined) return [minorUnits]
  return isNamedMinor(name) ? [true] : [false, true]
}

function isAmountOf(call: ComparedCall, text: string, isMinor: boolean, options: StatementOptions): boolean {
  const written = writtenAmount(text)
  if (written?.isNegative !== (options.sign === 'negative')) return false
  // 2000.00 or $2000 for a call of 20.00 is a wrong charge, and no other unit.
  if (isMinor && (written.sign !== '' || /\D/.test(written.digits))) return false
  const { amount = '', currency = '' } = call
  const wanted = shifted(amount.replace('-', ''), isMinor ? decimalsOf(currency) : 0)
  return DECIMALS.some((decimal) => numberOf(written.digits, decimal, currency) === wanted)
}

/** The usual column if half of the calls agree with it, and otherwise the best with which most do. */
function confirmed<Tried extends { readonly at: number; readonly hits: number }>(
  tried: readonly Tried[],
  usual: number | undefined,
  calls: number,
): Tried | undefined {
  const ranked = tried.toSorted((one, other) => other.hits - one.hits)
  return ranked.find(({ at, hits }) => at === usual && 2 * hits >= calls) ?? ranked.find(({ hits }) => 2 * hits > calls)
}
