/**
 * Which column means what: by the flags, by the layout of a provider's export, or by usual names.
 *
 * @module
 */

import { plain } from './cells.ts'
import { type Filter, ruleFilter } from './filters.ts'
import { LAYOUTS } from './layouts/all.ts'
import { ANY_FILE } from './layouts/generic.ts'
import type { Layout, Names } from './layouts/layout.ts'
import { quoted, ROLES, type Role, StatementError, type StatementOptions } from './options.ts'

/** All numbers are positions in the header. */
export interface Columns {
  readonly layout: Layout
  readonly at: Readonly<Partial<Record<Role, number>>>
  /** The columns that can hold a payment's id, beginning with `at.id`. */
  readonly ids: readonly number[]
  /** The places of a row's money, best first. Empty if `at` is the only one. */
  readonly money: readonly Money[]
  readonly filters: readonly Filter[]
  readonly bodyAt: number | undefined
  readonly stepAt: number | undefined
  readonly partAt: number | undefined
}

export interface Money {
  readonly amount?: number | undefined
  readonly currency?: number | undefined
  readonly isConverted?: true | undefined
}

const ANY_VALUE = '*'
const WITH_CURRENCY = /^(?:amount|gross)(?: in |[ _]|\s*[([])([a-z]{3}|\p{Sc})[)\]]?$/iu

/** The currency in a name such as `Amount (EUR)`, or empty. */
export function currencyInName(name: string): string {
  const sign = WITH_CURRENCY.exec(name)?.[1] ?? ''
  // `Amount due` and `amount_net` name no currency.
  return sign.length === 1 || Intl.supportedValuesOf('currency').includes(sign.toUpperCase()) ? sign : ''
}

export const isNamedMinor = (name: string): boolean => /(?:cents|minor|minorunits)$/.test(plain(name))

function onlyAmountWithCurrency(header: readonly string[]): string | undefined {
  const [name, second] = header.filter((one) => currencyInName(one) !== '')
  return second === undefined ? name : undefined
}

/** The names that can have a meaning, as `plain` makes them. */
export function knownNames({ column = {}, where = [] }: StatementOptions): ReadonlySet<string> {
  const builtIn = [...LAYOUTS, ANY_FILE]
    .flatMap(({ markers, columns, rules }) => [
      ...markers,
      ...Object.values(columns),
      ...rules.map((rule) => rule.column),
    ])
    .flatMap((names) => names.filter((name) => typeof name === 'string'))
  return new Set([...builtIn, ...Object.values(column), ...where.map(([name]) => name)].filter(Boolean).map(plain))
}

/** The id may still be open, because the stored ids can show its column. */
export function chooseColumns(header: readonly string[], options: StatementOptions): Columns {
  const { column = {}, where = [], sign } = options
  const names = header.map(plain)
  const all = (wanted: Names = []) =>
    wanted.map((name) => (typeof name === 'number' ? name : names.indexOf(plain(name)))).filter((at) => at in names)
  const first = (wanted?: Names) => all(wanted)[0]
  const known = LAYOUTS.find(({ markers }) => markers.every((marker) => first(marker) !== undefined)) ?? ANY_FILE
  const { refunds } = sign === 'negative' ? known : {}
  const layout = { ...known, ...refunds, columns: { ...known.columns, ...refunds?.columns } }

  const taken = all(Object.values(column).filter(Boolean))
  const at: Partial<Record<Role, number>> = {}
  for (const role of ROLES) {
    const usual = all(layout.columns[role]).find((one) => !taken.includes(one))
    const name = column[role] ?? header[usual ?? -1] ?? (role === 'amount' ? onlyAmountWithCurrency(header) : '')
    if (!name) continue
    // With all fields, PayPal has two columns for the number of the invoice.
    const mayRepeat = role === 'reference' && known !== ANY_FILE && column.reference === undefined
    at[role] = (mayRepeat ? usual : undefined) ?? position(header, name, 'column')
    taken.push(at[role])
  }

  const money: Money[] = []
  if (column.amount === undefined && column.currency === undefined) {
    const last = { amount: at.amount, currency: at.currency, isConverted: layout.isConverted }
    for (const [amount, currency] of (layout.money ?? []).map(all)) {
      if (currency !== undefined) money.push({ amount, currency })
    }
    Object.assign(at, money[0])
    if (last.amount !== undefined && (money.length > 0 || last.isConverted)) money.push(last)
  }

  const wanted = where.map(([name, value]) => ({
    at: position(header, name, 'where'),
    value: value.trim() === ANY_VALUE ? ANY_VALUE : plain(value),
  }))
  const given = wanted.map((filter): Filter => {
    const values = wanted.filter((one) => one.at === filter.at).map(({ value }) => value)
    const isWanted = (value: string) => values.includes(ANY_VALUE) || values.includes(plain(value))
    return { at: filter.at, meaningOf: (value) => (isWanted(value) ? 'compared' : 'skipped') }
  })
  const builtIn = layout.rules.flatMap((rule) => {
    const ruled = first(rule.column)
    return ruled === undefined || given.some((one) => one.at === ruled) ? [] : ruleFilter(ruled, rule, sign)
  })

  if (known !== ANY_FILE && column.amount === undefined) {
    const kind = layout.rules[0]?.column
    if (at.amount === undefined) throw lackOf(layout, layout.columns.amount)
    if (first(kind) === undefined && where.length === 0) throw lackOf(layout, kind)
  }
  const others = column.id === undefined ? all(layout.columns.id).filter((one) => !taken.includes(one)) : []
  return {
    layout,
    at,
    ids: at.id === undefined ? [] : [at.id, ...others],
    money,
    filters: [...builtIn, ...given],
    bodyAt: first(layout.body?.slice(0, 1)),
    stepAt: first(layout.steps?.column),
    partAt: first(layout.part),
  }
}

export function requireIds(header: readonly string[], { layout, at }: Columns, { column }: StatementOptions): void {
  if (at.id !== undefined || at.key !== undefined || column?.reference) return
  if (layout.name !== undefined && column?.id === undefined) throw lackOf(layout, layout.columns.id)
  const problem = "Name the column of the provider's ids with --column id=NAME, or of its keys with key=NAME"
  throw refusal(header, problem, 'column')
}

export const exportAgain = ({ name, howToExport }: Layout, lacked: string): string =>
  `This file looks like ${name}, but lacks ${lacked}. Export it again. ${howToExport}`

const lackOf = (layout: Layout, [name]: Names = []) =>
  new StatementError(exportAgain(layout, `the column "${name}"`), { option: 'column' })

function position(header: readonly string[], name: string, option: 'column' | 'where'): number {
  const alike = [...header.keys()].filter((at) => plain(header[at] ?? '') === plain(name))
  const [at, second] = alike.length > 1 ? alike.filter((one) => header[one] === name) : alike
  if (at !== undefined && second === undefined) return at
  const several = `Several columns are called ${quoted(name)}. Rename one, or choose with --${option}`
  throw refusal(header, alike.length > 1 ? several : `No column is called ${quoted(name)}, as --${option} says`, option)
}

const refusal = (header: readonly string[], problem: string, option: 'column' | 'where') =>
  new StatementError(`${problem}. The columns are ${header.slice(0, 60).map(quoted).join(', ')}`, { option })
