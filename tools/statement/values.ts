/**
 * From the cells of a payment to a `StatementRow`.
 *
 * A column has one decimal separator and one order of day and month. Each cell rules out those in which it cannot be read.
 * A cell to which the remaining ones give different values is an open question, until another row or a call settles it.
 *
 * @module
 */

import type { StoredIds } from '../../src/admin/comparison/file-reader-interface.ts'
import type { StatementRow } from '../../src/admin/comparison/statement-row.ts'
import { decimalsOf } from '../../src/admin/minor-unit-conversion.ts'
import { DAY_MS } from '../../src/shared/time-units.ts'
import { currencyOf, jsonNumber, numberOf, shifted, writtenAmount } from './amount.ts'
import { type Cells, idIn, textAt } from './cells.ts'
import { type Columns, currencyInName, isNamedMinor, type Money } from './columns.ts'
import { dayOf, writtenDate } from './date.ts'
import { DATE_ORDERS, DECIMALS, quoted, type Role, StatementError, type StatementOptions } from './options.ts'
import { type Zone, zoneOf } from './zone.ts'

/** Makes the error only if no row settles it. */
export type Question = () => StatementError

const ZONES_KEPT_MAX = 100
/** Two readings of one date are at least 27 days apart. */
const NEAR_CALL_MS = 7 * DAY_MS
const ASKED = {
  decimal: ['an amount', 'the decimal separator', '--decimal point or --decimal comma'],
  dateOrder: ['a date', 'the order of day, month and year', '--date-order dmy, mdy or ymd'],
} as const
const NOTES = {
  utc: 'Times without a zone are read as UTC. --zone names another.',
  whole: 'No amount has decimals. If they are cents, add --minor-units.',
  noAmount: 'Some rows have no amount, so theirs is not compared.',
}

export class Values {
  /** Assumptions that the reader should know of. */
  readonly notes: Set<string> = new Set()
  columns: Columns
  stored: StoredIds | undefined
  /** Set if the stored calls have shown the unit of the amounts. */
  isMinor: boolean | undefined
  /** A row has its amount only in another currency than its call. */
  hasConversions = false
  readonly #header: readonly string[]
  readonly #options: StatementOptions
  readonly #decimals: Set<(typeof DECIMALS)[number]>
  readonly #orders: Set<(typeof DATE_ORDERS)[number]>
  readonly #zones = new Map<string, Zone | undefined>()
  #hasFractions = false
  #named: { name: string; isMinor: boolean; currency: string | undefined } | undefined

  constructor(header: readonly string[], columns: Columns, options: StatementOptions) {
    const { decimal, dateOrder, zone, currency } = options
    this.#header = header
    this.columns = columns
    this.#options = options
    this.#decimals = new Set(decimal === undefined ? DECIMALS : [decimal])
    this.#orders = new Set(dateOrder === undefined ? DATE_ORDERS : [dateOrder])
    if (zone !== undefined && zoneOf(zone) === undefined) {
      throw new StatementError('--zone takes a name such as Europe/Berlin, or an offset such as +01:00', {
        option: 'zone',
      })
    }
    if (currency !== undefined && currencyOf(currency) === undefined) {
      throw new StatementError('--currency takes a code such as EUR', { option: 'currency' })
    }
  }

  rowOf(row: Cells): StatementRow | Question {
    const [money, time] = [this.#money(row), this.#time(row)]
    const [id, providerKey, reference] = [this.#id(row, 'id'), this.#id(row, 'key'), this.#id(row, 'reference')]
    if (typeof money === 'function') return money
    if (typeof time === 'function') return time
    const { amount, currency } = this.#isConverted(row, id, money.currency) ? {} : money
    return { id, providerKey, reference, amount, currency, atMs: time.atMs, isDay: time.isDay, line: row.line }
  }

  /** A row that is not compared can still show the order of day and month. */
  learnFrom(row: Cells): void {
    const date = this.cell(row, 'date')
    if (this.#orders.size === 1 || !/^\d\d?[-/]\d/.test(date)) return
    const parts = writtenDate(date)?.parts ?? []
    this.#narrowOrders((order) => dayOf(parts, order) !== undefined)
  }

  cell(row: Cells, role: Role): string {
    return textAt(row, this.#at(row, role))
  }

  name(role: Role): string {
    return this.#header[this.columns.at[role] ?? -1] ?? ''
  }

  #at(row: Cells, role: Role): number | undefined {
    const { at, ids, layout } = this.columns
    if (role === 'amount' || role === 'currency') return this.#moneyAt(row)[role]
    if (role !== 'id' || ids.length < 2) return at[role]
    // A shop can have stored one kind of id for some payments, and another for the rest.
    const stored = ids.find((one) => this.stored?.callOf(idIn(textAt(row, one))) !== undefined)
    // An earlier step lacks the id of a later one, and must not count as a payment of its own.
    return stored ?? (layout.steps ? undefined : ids.find((one) => textAt(row, one) !== '')) ?? at.id
  }

  #moneyAt(row: Cells): Money {
    const { at, money } = this.columns
    const filled = money.length > 1 ? money.find(({ amount }) => /[1-9]/.test(textAt(row, amount))) : undefined
    return filled ?? money.at(-1) ?? at
  }

  #isConverted(row: Cells, id = '', currency?: string): boolean {
    if (currency === undefined || this.#moneyAt(row).isConverted !== true) return false
    const isConverted = (this.stored?.callOf(id)?.currency || currency) !== currency
    this.hasConversions ||= isConverted
    return isConverted
  }

  #narrowOrders(fits: (order: (typeof DATE_ORDERS)[number]) => boolean): void {
    const unfit = [...this.#orders].filter((order) => !fits(order))
    if (unfit.length < this.#orders.size) for (const order of unfit) this.#orders.delete(order)
  }

  #id(row: Cells, role: Role): string | undefined {
    const text = this.cell(row, role)
    if (!/^\d(?:[.,]\d+E\+?|E\+)\d+$/i.test(text)) return idIn(text) || undefined
    throw this.#error(row, role, 'has lost digits in a spreadsheet. Use the file as it was downloaded')
  }

  #money(row: Cells): Pick<StatementRow, 'amount' | 'currency'> | Question {
    const [text, stated] = [this.cell(row, 'amount'), this.cell(row, 'currency')]
    const isJson = row.numbers?.includes(this.#at(row, 'amount') ?? -1) === true
    const written = isJson ? { isNegative: text.startsWith('-'), digits: text, sign: '' } : writtenAmount(text)
    const signed = currencyOf(written?.sign ?? '')
    const currency = currencyOf(stated) ?? signed ?? this.#unit().currency
    if (currency === undefined && stated !== '') {
      throw this.#error(row, 'currency', 'is not the code of a currency. Give one with --currency', 'currency')
    }
    if (text === '' && 'amount' in this.columns.at) this.notes.add(NOTES.noAmount)
    if (text === '') return { currency }
    if (written === undefined) throw this.#error(row, 'amount', 'is not an amount')
    if (signed !== undefined && signed !== currency) throw this.#error(row, 'amount', `is not in ${currency}`)
    const number = isJson
      ? jsonNumber(text)
      : this.#settled(row, 'decimal', this.#decimals, (decimal) => numberOf(written.digits, decimal, currency))
    if (number === undefined) throw this.#error(row, 'amount', 'is not an amount')
    if (typeof number === 'function') return number
    const { isHundredths, isUnsigned } = this.columns.layout
    const isMinor = isHundredths ?? this.#options.minorUnits ?? this.isMinor ?? this.#unit().isMinor
    if (isMinor && number.includes('.')) throw this.#error(row, 'amount', 'is not in minor units', 'minorUnits')
    if (isMinor && currency === undefined)
      throw this.#error(row, 'amount', 'in minor units needs --currency', 'currency')
    const exponent = currency === undefined ? 0 : decimalsOf(currency)
    this.#hasFractions ||= isMinor || /[.,]/.test(text)
    if (this.#hasFractions) this.notes.delete(NOTES.whole)
    else if (exponent > 0) this.notes.add(NOTES.whole)
    const isNegative = isUnsigned ? this.#options.sign === 'negative' : written.isNegative
    const places = isHundredths ? -2 : isMinor ? -exponent : 0
    return { amount: (isNegative && number !== '0' ? '-' : '') + shifted(number, places, exponent), currency }
  }

  /** By the name of the amounts' column, which the stored calls may change. */
  #unit(): { readonly isMinor: boolean; readonly currency: string | undefined } {
    const name = this.name('amount')
    if (name !== this.#named?.name) {
      const currency = currencyOf(this.#options.currency ?? currencyInName(name))
      this.#named = { name, isMinor: isNamedMinor(name), currency }
    }
    return this.#named
  }

  #time(row: Cells): Pick<StatementRow, 'atMs' | 'isDay'> | Question {
    const [date, time] = [this.cell(row, 'date'), this.cell(row, 'time')]
    if (date === '') return {}
    const written = writtenDate(time === '' || date.includes(':') ? date : `${date} ${time}`)
    if (written === undefined)
      throw this.#error(row, 'date', `is not a date${time === '' ? '' : ` at ${quoted(time)}`}`)
    const { parts, timeMs } = written
    // Where dates have points, the day comes first.
    const order = written.order ?? (/^\d+\./.test(date) ? (this.#options.dateOrder ?? 'dmy') : undefined)
    const call = order === undefined && this.#orders.size > 1 && this.stored?.callOf(this.#id(row, 'id') ?? '')
    if (call) this.#narrowOrders((one) => Math.abs((dayOf(parts, one) ?? Infinity) - call.atMs) < NEAR_CALL_MS)
    const dayMs =
      order === undefined
        ? this.#settled(row, 'dateOrder', this.#orders, (one) => dayOf(parts, one))
        : dayOf(parts, order)
    if (dayMs === undefined) throw this.#error(row, 'date', 'is not a date. Check --date-order', 'dateOrder')
    if (typeof dayMs === 'function') return dayMs
    return { atMs: this.#zone(row, written.zone)(dayMs + (timeMs ?? 0)), isDay: timeMs === undefined || undefined }
  }

  #zone(row: Cells, written: string): Zone {
    const stated =
      written || this.cell(row, 'zone') || (/utc\W*$/i.test(this.name('date') + this.name('time')) ? 'UTC' : '')
    const { zone: given } = this.#options
    if (stated === '' && given === undefined) this.notes.add(NOTES.utc)
    const usual = given === undefined ? this.columns.layout.zones?.get(stated) : undefined
    if (usual !== undefined) this.notes.add(`${stated} is read as ${usual}. --zone names another zone.`)
    if (this.#zones.size > ZONES_KEPT_MAX) this.#zones.clear()
    const zone = this.#zones.get(stated) ?? zoneOf(stated) ?? zoneOf(given ?? usual ?? (stated || 'UTC'))
    this.#zones.set(stated, zone)
    if (zone !== undefined) return zone
    throw this.#error(row, written === '' ? 'zone' : 'date', 'does not name one time zone. Give it with --zone', 'zone')
  }

  #settled<Way, Value extends string | number>(
    row: Cells,
    option: keyof typeof ASKED,
    ways: Set<Way>,
    read: (way: Way) => Value | undefined,
  ): Value | Question {
    const [role, [thing, doubt, flags]] = [option === 'decimal' ? 'amount' : 'date', ASKED[option]] as const
    const values = new Set<Value>()
    for (const way of ways) {
      const value = read(way)
      if (value === undefined) ways.delete(way)
      else values.add(value)
    }
    const [value] = values
    if (value === undefined) {
      throw this.#error(row, role, `is not ${thing}, or ${doubt} differs from other rows or from ${flags}`, option)
    }
    return values.size === 1 ? value : () => this.#error(row, role, `leaves ${doubt} open. Give ${flags}`, option)
  }

  #error(row: Cells, role: Role, problem: string, option?: keyof StatementOptions): StatementError {
    const place = { line: row.line, column: this.#header[this.#at(row, role) ?? -1] ?? '', option }
    return new StatementError(`${quoted(this.cell(row, role))} ${problem}`, place)
  }
}
