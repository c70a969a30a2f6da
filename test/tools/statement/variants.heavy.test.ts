/** One statement, saved in many ways. Its first rows are ambiguous in most spellings, and only a later one decides. */
import { expect, test } from 'vitest'
import type { StatementOptions } from '../../../tools/statement/options.ts'
import { read } from './files.ts'

const PAYMENTS = [
  { id: 'ch_1', reference: 'Café 1', amount: '1234.00', currency: 'EUR', atMs: Date.UTC(2026, 2, 4, 0, 5) },
  { id: 'ch_2', reference: 'a, b; "c" | d', amount: '1.250', currency: 'KWD', atMs: Date.UTC(2026, 2, 5, 12, 30) },
  { id: '007', reference: '5 € – Œuvre', amount: '12000', currency: 'JPY', atMs: Date.UTC(2026, 2, 12, 9, 0) },
  { id: '1813702551707653', reference: 'x', amount: '-7.50', currency: 'EUR', atMs: Date.UTC(2026, 2, 29, 23, 59) },
  { id: 'ch_5', reference: 'y', amount: '1234567.89', currency: 'EUR', atMs: Date.UTC(2026, 3, 1, 15, 45) },
]
type Payment = (typeof PAYMENTS)[number]

interface Variant {
  readonly separator?: string
  readonly header?: readonly string[]
  readonly amount?: (payment: Payment) => string
  readonly date?: (at: Date) => string
  readonly cell?: (text: string) => string
  readonly row?: (cells: string[], index: number) => string[]
  readonly text?: (text: string) => string
  readonly bytes?: (text: string) => Buffer
  readonly options?: StatementOptions
}

const inQuotes = (text: string) => `"${text.replaceAll('"', '""')}"`

function fileOf(variant: Variant): Buffer {
  const { separator = ',', header = ['id', 'reference', 'amount', 'currency', 'created'] } = variant
  const { amount = (payment) => payment.amount, date = (at) => at.toJSON(), row = (cells) => cells } = variant
  const { cell = (text) => (text.includes(separator) || /["\n]/.test(text) ? inQuotes(text) : text) } = variant
  const rows = PAYMENTS.map((one) => [one.id, one.reference, amount(one), one.currency, date(new Date(one.atMs))])
  const text = [[...header], ...rows].map((cells, index) => `${row(cells, index).map(cell).join(separator)}\n`).join('')
  const saved = variant.text?.(text) ?? text
  return variant.bytes?.(saved) ?? Buffer.from(saved)
}

const utf16 = (text: string) => Buffer.from(text, 'utf16le')
const windows = (text: string) =>
  Buffer.from(text.replace('€', '\x80').replace('–', '\x96').replace('Œ', '\x8c'), 'latin1')
const separators = (group: string, decimal: string) => (payment: Payment) => {
  const [whole = '', fraction] = payment.amount.split('.')
  return whole.replace(/\B(?=(\d{3})+$)/g, group) + (fraction === undefined ? '' : decimal + fraction)
}
const negative = (form: string): Variant => ({ amount: ({ amount }) => amount.replace(/^-(.*)/, form) })
const inEuros = (form: string): Variant => ({
  amount: ({ amount, currency }) => (currency === 'EUR' ? amount.replace(/^(-?)(.*)/, form) : amount),
})
const cents = ({ amount }: Payment) => amount.replace('.', '')
const iso = (form: string, aheadHours = 0): Variant => ({
  date: (at) => new Date(+at + aheadHours * 3_600_000).toJSON().replace(/^(\d+)-(\d+)-(\d+)T(\d+):(\d+).*/, form),
})
const local = (language: string, format: Intl.DateTimeFormatOptions = {}): Variant => ({
  date: (at) => at.toLocaleString(language, { timeZone: 'UTC', ...format }),
})
const added = (name: string, value: string): Variant => ({
  row: (cells, index) => [...cells, index === 0 ? name : value],
})
const above = (title: string): Variant => ({ text: (text) => title + text })
const below = (footer: string): Variant => ({ text: (text) => text + footer })
const json = (objectOf: (payment: Payment) => string, options: StatementOptions = {}): Variant => ({
  text: () => PAYMENTS.map(objectOf).join('\n'),
  options,
})
const fields = ({ id, reference, currency, atMs }: Payment) =>
  JSON.stringify({ id, reference, currency, created: atMs / 1_000 }).slice(1, -1)
const LONG = { dateStyle: 'long', timeStyle: 'short' } as const
const MEDIUM = { dateStyle: 'medium', timeStyle: 'medium' } as const

const VARIANTS: Record<string, Variant> = {
  clean: {},
  semicolons: { separator: ';' },
  tabs: { separator: '\t' },
  bars: { separator: '|' },
  'a line sep=;': { separator: ';', ...above('sep=;\n') },
  'a line sep=~': { separator: '~', ...above('"sep=~"\r\n') },
  'quotes around all cells': { cell: inQuotes },
  'spaces around quoted cells': { cell: (text) => ` ${inQuotes(text)} ` },
  'a separator after each line': { text: (text) => text.replaceAll('\n', ',\n') },
  'a separator after each row': { row: (cells, index) => (index === 0 ? cells : [...cells, '']) },
  'an empty first column of tabs': { separator: '\t', row: (cells) => ['', ...cells] },
  'columns in reverse': { row: (cells) => cells.toReversed() },
  'a line break in a cell': added('note', 'one\r\ntwo'),
  'a customer called Total': { row: (cells, index) => [index === 0 ? 'name' : 'Total Energies', ...cells] },
  'a bare quote in a cell': { ...added('note', 'INCH'), text: (text) => text.replaceAll('INCH', '5" disk') },
  'empty last cells left out': { text: (text) => text.replace('created', 'created,note') },
  'ids as formulas': { row: ([id = '', ...rest], index) => [index === 0 ? id : `="${id}"`, ...rest] },
  'ids after an apostrophe': { row: ([id = '', ...rest]) => [id.replace(/^\d/, "'$&"), ...rest] },
  'names in capitals': { header: ['ID', 'REFERENCE', 'AMOUNT', 'CURRENCY', 'CREATED'] },
  'other usual names': { header: [' Transaction ID', 'Order_ID', 'Gross', 'Currency Code', 'Created date (UTC)'] },
  'names by flags': {
    header: ['Nr.', 'Zweck', 'Betrag', 'Währung', 'Datum'],
    bytes: windows,
    options: { column: { id: 'Nr.', reference: 'zweck', amount: 'Betrag', currency: 'Währung', date: 'Datum' } },
  },
  'UTF-8 with a BOM': above('\ufeff'),
  'a BOM before a quote': { ...above('\ufeff'), cell: inQuotes },
  'UTF-16 LE': { bytes: utf16 },
  'UTF-16 BE': { bytes: (text) => utf16(text).swap16() },
  'UTF-16 LE with a BOM and tabs': { ...above('\ufeff'), separator: '\t', bytes: utf16 },
  'UTF-16 BE with a BOM': { ...above('\ufeff'), bytes: (text) => utf16(text).swap16() },
  'Windows-1252': { bytes: windows },
  CRLF: { text: (text) => text.replaceAll('\n', '\r\n') },
  CR: { text: (text) => text.replaceAll('\n', '\r') },
  CRCRLF: { text: (text) => text.replaceAll('\n', '\r\r\n') },
  'mixed line ends': { text: (text) => text.replace('\n', '\r').replace('\n', '\r\n') },
  'no last line end': { text: (text) => text.trimEnd() },
  'the end marker of DOS': below('\x1a'),
  'a title': above('Statement for March, 2026\n\n'),
  'a padded title': above('Statement,,,,\n,,,,\n'),
  'a title with known names': above('ID,4711\nCurrency,EUR\nDate,2026-04-02\n'),
  'a title with a stray quote': above('"Our shop\n'),
  'a title with commas above semicolons': { separator: ';', ...above('a, b, c, d, e, f, g\n') },
  comments: above('# exported by ann\n'),
  'empty rows': { text: (text) => `\n${text.replaceAll('\n', '\n\n  \n,,,,\n')}` },
  'a total in the first column': below('Total,,1235794.39,,\n'),
  'a total in another column': below(',Summe:,"1.235.794,39",EUR,\n'),
  'a total without a label': below(',,1235794.39,,\n'),
  'a total with a count': below('5,Grand total,1235794.39,,\n'),
  'a short total': below('TOTAL (5 rows),1235794.39\n'),
  'a subtotal with a date': { text: (text) => text.replace('007', 'Subtotal,,1235.25,,2026-03-05\n007') },
  'a footer': below('\nGenerated on 2 April 2026\n<END>\n'),
  'two files joined': { text: (text) => text.replace('007', `\ufeff${text.split('\n')[0]}\n007`) },
  'a failed attempt': { ...added('Status', 'Paid'), ...below('ch_6,z,1.00,EUR,2026-03-04,Failed\n') },
  'rows chosen by a flag': {
    ...added('Art', 'Zahlung'),
    ...below('po_1,z,1.00,EUR,2026-03-04,Auszahlung\n'),
    options: { where: [['art', 'zahlung']] },
  },
  'decimal commas': { amount: separators('', ',') },
  'decimal commas and semicolons': { amount: separators('', ','), separator: ';' },
  '1,234.00': { amount: separators(',', '.') },
  '1.234,00': { amount: separators('.', ',') },
  '1 234,00': { amount: separators(' ', ',') },
  'groups by NBSP': { amount: separators('\u00a0', ','), bytes: windows },
  'groups by narrow NBSP': { amount: separators('\u202f', ',') },
  "1'234.00": { amount: separators("'", '.') },
  '1’234.00': { amount: separators('’', '.') },
  'Indian groups': { amount: (payment) => separators(',', '.')(payment).replace('1,234,', '12,34,') },
  'no trailing zeros': { amount: ({ amount }) => String(Number(amount)) },
  'four decimals': { amount: ({ amount }) => Number(amount).toFixed(4) },
  'a plus': { amount: ({ amount }) => amount.replace(/^\d/, '+$&') },
  'U+2212': negative('−$1'),
  'a trailing minus': negative('$1-'),
  parentheses: negative('($1)'),
  'a minus after an apostrophe': negative("'-$1"),
  '-€7.50': inEuros('$1€$2'),
  '€ -7.50': inEuros('€ $1$2'),
  '-7.50 €': inEuros('$1$2\u00a0€'),
  '(€7.50)': negative('(€$1)'),
  'EUR -7.50': inEuros('EUR $1$2'),
  'the currency only in the amount': {
    amount: ({ amount, currency }) => `${amount} ${currency}`,
    row: (cells) => cells.toSpliced(3, 1),
  },
  'currencies in lower case': { text: (text) => text.replace(/EUR|KWD|JPY/g, (code) => code.toLowerCase()) },
  'a currency by flag': { text: (text) => text.replaceAll('EUR', ''), options: { currency: 'eur' } },
  'minor units by flag': { amount: cents, options: { minorUnits: true } },
  'minor units by name': { amount: cents, header: ['id', 'reference', 'amount_cents', 'currency', 'created'] },
  '2026-03-04 00:05': iso('$1-$2-$3 $4:$5'),
  '2026/03/04 00:05:00': iso('$1/$2/$3 $4:$5:00'),
  '04.03.2026 00:05': iso('$3.$2.$1 $4:$5'),
  '04/03/2026 00:05': iso('$3/$2/$1 $4:$5'),
  '03/04/2026 00:05': iso('$2/$3/$1 $4:$5'),
  '04-03-2026 00:05': iso('$3-$2-$1 $4:$5'),
  '20260304T000500Z': iso('$1$2$3T$4$500Z'),
  '20260304000500': iso('$1$2$3$4$500'),
  microseconds: iso('$1-$2-$3 $4:$5:00.000000+00'),
  '+05:30': iso('$1-$2-$3T$4:$5:00+05:30', 5.5),
  '-0800': iso('$1-$2-$3 $4:$5:00 -0800', -8),
  'UTC+2': iso('$1-$2-$3 $4:$5 UTC+2', 2),
  PDT: iso('$1-$2-$3 $4:$5:00 PDT', -7),
  'a column of zones': { ...iso('$1-$2-$3 $4:$5', 2), ...added('Time Zone', 'CEST') },
  'a zone by flag, across a change of the clocks': {
    ...local('sv', { timeZone: 'Europe/Berlin' }),
    options: { zone: 'Europe/Berlin' },
  },
  'a column in UTC beside a zone by flag': {
    ...iso('$1-$2-$3 $4:$5'),
    header: ['id', 'reference', 'amount', 'currency', 'created_utc'],
    options: { zone: 'Asia/Tokyo' },
  },
  'a column of times': {
    row: (cells, index) => [...cells.slice(0, 4), ...(index === 0 ? ['Date', 'Time'] : (cells[4]?.split('T') ?? []))],
  },
  '3/4/2026, 12:05:00 AM': local('en-US'),
  '3/4/26, 12:05 AM': local('en-US', { dateStyle: 'short', timeStyle: 'short' }),
  '04.03.26, 00:05': local('de', { dateStyle: 'short', timeStyle: 'short' }),
  'Mar 4, 2026': local('en-US', MEDIUM),
  'March 4, 2026 at': local('en-US', LONG),
  '4 Mar 2026': local('en-GB', MEDIUM),
  '4. März 2026 um': local('de', LONG),
  '4 avr. 2026': local('fr', MEDIUM),
  'Wed, 04 Mar 2026': { date: (at) => at.toUTCString() },
  '04-Mar-26': { date: (at) => at.toUTCString().replace(/.*(\d\d) (\w+) 20(\d\d)(.*) GMT/, '$1-$2-$3$4') },
  'the text of a Date': { date: (at) => at.toString() },
  seconds: { date: (at) => String(+at / 1_000) },
  milliseconds: { date: (at) => String(+at) },
  'days of a spreadsheet': { date: (at) => (+at / 86_400_000 + 25_569).toFixed(8) },
  'JSON with numbers': json((one) => `{${fields(one)},"amount":${one.amount}}`),
  'JSON with strings': json((one) => `{${fields(one)}, "amount": "${separators('.', ',')(one)}", "fee": null}\r\n`),
  'JSON with exponents': json((one) => `{${fields(one)},"amount":${Number(one.amount).toExponential()}}`),
  'JSON with a number as id': json((one) => `{${fields(one).replace(/"(\d{16})"/, '$1')},"amount":${one.amount}}`),
  'JSON in UTF-16': { ...json((one) => `{${fields(one)},"amount":${one.amount}}`), bytes: utf16 },
  'nested JSON': json((one) => `{${fields(one)},"paid":{"value":${cents(one)}}}`, {
    column: { amount: 'paid.value' },
    minorUnits: true,
  }),
}

test.each(Object.entries(VARIANTS))('a statement with %s gives the clean rows', async (_, variant) => {
  for (const chunkBytes of [65_536, 7]) {
    const { rows } = await read(fileOf(variant), variant.options, chunkBytes)
    expect(rows.map(({ line: _line, ...row }) => row)).toEqual(PAYMENTS)
  }
})
