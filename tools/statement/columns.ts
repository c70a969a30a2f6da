/**
 * Which column means what, and which rows are payments: by the flags, by a provider's report, or by usual names.
 *
 * @module
 */

import { quoted, ROLES, type Role, StatementError, type StatementOptions } from './options.ts'

interface Report {
  readonly name?: string
  /** Columns that together only this report has. */
  readonly marks: readonly string[]
  /** The first name that the header has is taken. */
  readonly columns: Readonly<Partial<Record<Role, readonly string[]>>>
  /** A row is compared if each of these columns, where the file has it, matches. Values are given as `plain` makes them. */
  readonly payments: Readonly<Record<string, RegExp>>
}

const STRIPE = {
  name: "Stripe's itemized balance or payout report",
  marks: ['reporting_category', 'gross'],
  columns: {
    id: ['source_id', 'charge_id', 'payment_intent_id'],
    amount: ['gross'],
    currency: ['currency'],
    date: ['created_utc', 'created'],
  },
  payments: { reporting_category: /^charge$/ },
} as const

const REPORTS: readonly Report[] = [
  // `gross` is converted to the currency of the balance, while our call named the customer's.
  {
    ...STRIPE,
    marks: ['reporting_category', 'customer_facing_amount', 'customer_facing_currency'],
    columns: { ...STRIPE.columns, amount: ['customer_facing_amount'], currency: ['customer_facing_currency'] },
  },
  STRIPE,
  {
    name: "PayPal's activity download",
    marks: ['Transaction ID', 'Gross', 'TimeZone', 'Type', 'Status'],
    columns: {
      id: ['Transaction ID'],
      reference: ['Invoice Number'],
      amount: ['Gross'],
      currency: ['Currency'],
      date: ['Date'],
      time: ['Time'],
      zone: ['TimeZone'],
    },
    payments: {
      Type: /^(?!.*(refund|revers|hold|release|fee|mass|payout|cancel|chargeback)).*(payment|virtualterminal)/,
      Status: /^(?!denied|failed|cancel|expired|voided|unpaid)/,
      'Balance Impact': /^(?!debit|memo)/,
    },
  },
  {
    name: "Adyen's settlement details report",
    marks: ['Psp Reference', 'Gross Credit (GC)', 'Type'],
    columns: {
      id: ['Psp Reference'],
      reference: ['Merchant Reference'],
      amount: ['Gross Credit (GC)'],
      currency: ['Gross Currency'],
      date: ['Creation Date'],
      zone: ['TimeZone'],
    },
    payments: { Type: /^settled(externally(withinfo)?)?$/ },
  },
]

const DATES = ['created', 'created at', 'created date', 'creation date', 'date', 'transaction date', 'timestamp']
const ANY_FILE: Report = {
  marks: [],
  columns: {
    id: ['id', 'transaction id', 'charge id', 'payment id', 'psp reference'],
    key: ['provider key', 'idempotency key'],
    reference: ['reference', 'merchant reference', 'order id', 'invoice number'],
    amount: ['amount', 'gross', 'gross amount', 'amount cents', 'amount in cents', 'amount minor'],
    currency: ['currency', 'currency code'],
    date: [...DATES, 'date time', 'time'].flatMap((name) => [`${name} utc`, name]),
    time: ['time', 'time utc'],
    zone: ['time zone'],
  },
  payments: {
    status: /^(?!(failed|declined|denied|refused|cancell?ed|incomplete|requires(paymentmethod|confirmation|action))$)/,
  },
}

export interface Columns {
  readonly report: string | undefined
  /** Positions in the header. */
  readonly at: Readonly<Partial<Record<Role, number>>>
  readonly filters: readonly { readonly at: number; readonly keeps: (value: string) => boolean }[]
}

/** `Created (UTC)` and `created_utc` are one name. */
export const plain = (name: string): string => name.toLowerCase().replace(/[^\p{L}\p{N}]/gu, '')

const WITH_CURRENCY = /^(?:amount|gross)(?: in |[ _]|\s*[([])([a-z]{3}|\p{Sc})[)\]]?$/iu

/** The currency in a name such as `Amount (EUR)`, or empty. */
export function currencyInName(name: string): string {
  const sign = WITH_CURRENCY.exec(name)?.[1] ?? ''
  // `Amount due` and `amount_net` name no currency.
  return sign.length === 1 || Intl.supportedValuesOf('currency').includes(sign.toUpperCase()) ? sign : ''
}

function onlyAmountWithCurrency(header: readonly string[]): string | undefined {
  const [name, second] = header.filter((one) => currencyInName(one) !== '')
  return second === undefined ? name : undefined
}

/** The names that can have a meaning, as `plain` makes them. */
export function knownNames({ column = {}, where = [] }: StatementOptions): ReadonlySet<string> {
  const builtIn = [...REPORTS, ANY_FILE].flatMap(({ marks, columns, payments }) => [
    ...marks,
    ...Object.values(columns).flat(),
    ...Object.keys(payments),
  ])
  return new Set([...builtIn, ...Object.values(column), ...where.map(([name]) => name)].filter(Boolean).map(plain))
}

export function chooseColumns(header: readonly string[], { column = {}, where = [] }: StatementOptions): Columns {
  const names = header.map(plain)
  const has = (name: string) => names.includes(plain(name))
  const refusal = (problem: string, option: 'column' | 'where') =>
    new StatementError(`${problem}. The columns are ${header.slice(0, 60).map(quoted).join(', ')}`, { option })
  const position = (name: string, option: 'column' | 'where'): number => {
    const alike = [...names.keys()].filter((at) => names[at] === plain(name))
    const [at, second] = alike.length > 1 ? alike.filter((one) => header[one] === name) : alike
    if (at !== undefined && second === undefined) return at
    const several = `Several columns are called ${quoted(name)}. Rename one, or choose with --${option}`
    throw refusal(alike.length > 1 ? several : `No column is called ${quoted(name)}, as --${option} says`, option)
  }
  const report = REPORTS.find(({ marks }) => marks.every(has)) ?? ANY_FILE
  const taken = Object.values(column).map(plain)
  const at: Partial<Record<Role, number>> = {}
  for (const role of ROLES) {
    const usual = report.columns[role]?.find((one) => has(one) && !taken.includes(plain(one)))
    const name = column[role] ?? usual ?? (role === 'amount' ? onlyAmountWithCurrency(header) : undefined)
    if (name === undefined || name === '') continue
    at[role] = position(name, 'column')
    taken.push(plain(name))
  }
  if (at.id === undefined && at.key === undefined && !column.reference) {
    throw refusal("Name the column of the provider's ids with --column id=NAME, or of its keys with key=NAME", 'column')
  }
  const wanted = where.map(([name, value]) => ({ at: position(name, 'where'), value: plain(value) }))
  const given = wanted.map((filter) => ({
    at: filter.at,
    keeps: (value: string) => wanted.some((one) => one.at === filter.at && one.value === plain(value)),
  }))
  const builtIn = Object.entries(report.payments)
    .map(([name, kept]) => ({ at: names.indexOf(plain(name)), keeps: (value: string) => kept.test(plain(value)) }))
    .filter((filter) => filter.at >= 0 && !given.some((one) => one.at === filter.at))
  return { report: report.name, at, filters: [...builtIn, ...given] }
}
