/**
 * Amounts and currencies as people write them. An amount stays text from the file to the comparison.
 *
 * @module
 */

import { decimalsOf } from '../../src/admin/minor-unit-conversion.ts'
import type { DECIMALS } from './options.ts'

export interface WrittenAmount {
  readonly isNegative: boolean
  /** Digits, separators and an exponent. */
  readonly digits: string
  /** A code or sign of a currency, or empty. */
  readonly sign: string
}

const AMOUNT_CHARS_MAX = 64
/** Only signs of one currency: many share $, ¥ and kr. */
const SIGNS = new Map(Object.entries({ '€': 'EUR', '£': 'GBP', '₹': 'INR', US$: 'USD', R$: 'BRL', zł: 'PLN' }))
const SIGN = /^(?:|[A-Z]{3}|[A-Z]{0,3}\p{Sc}|kr\.?|S?Fr\.?|zł|Kč|Ft|円)$/u
/** From E+11 on, a spreadsheet writes an exponent because it has dropped digits. */
const PARTS = /^(\D*?)(\d(?:[.,]\d+)?[eE][+-]?(?:0?\d|10)|(?<!\p{L})[.,]\d+|\d(?:[\d.,'’\s]*\d)?)(\D*)$/u
/** Groups of three, or of two as in India. */
const grouped = (separator: string, decimal: string) =>
  new RegExp(
    `^(\\d*|[1-9]\\d{0,2}([${separator}'’\\s])(?:(?:\\d{3}\\2)*|(?:\\d{2}\\2)+)\\d{3})(?:[${decimal}](\\d+))?$`,
  )
const NUMBERS = { point: grouped(',', '.'), comma: grouped('.', ',') }

export function currencyOf(text: string): string | undefined {
  return /^[a-z]{3}$/i.test(text) ? text.toUpperCase() : SIGNS.get(text)
}

export function writtenAmount(text: string): WrittenAmount | undefined {
  if (text.length > AMOUNT_CHARS_MAX) return undefined
  const [, before, digits, after] = PARTS.exec(text.replace(/^'|[\u200e\u200f]/g, '')) ?? []
  if (digits === undefined) return undefined
  const around = `${before}#${after}`.replace(/[−–]/g, '-').replace(/\s/g, '')
  const shape = around.replace(/[^-+()#]/g, '')
  const sign = around.replace(/[-+()#]/g, '')
  if (!/^(?:[-+]?#|#[-+]|\(#\))$/.test(shape) || !SIGN.test(sign)) return undefined
  return { isNegative: /[-(]/.test(shape), digits, sign }
}

/** The number without a sign, if it can be written so with this decimal separator. */
export function numberOf(digits: string, decimal: (typeof DECIMALS)[number], currency?: string): string | undefined {
  if (/e/i.test(digits)) {
    return digits.includes(decimal === 'point' ? ',' : '.') ? undefined : jsonNumber(digits.replace(',', '.'))
  }
  const [, whole, , fraction = ''] = NUMBERS[decimal].exec(digits) ?? []
  if (whole === undefined) return undefined
  // 1,234 yen cannot be a fraction.
  if (/^[1-9]\d{0,2}$/.test(whole) && /^(?!000)\d{3}$/.test(fraction) && decimalsOf(currency ?? '') === 0)
    return undefined
  return shifted(`${whole.replace(/\D/g, '')}.${fraction}`, 0)
}

/** A JSON number without its sign and its exponent. */
export function jsonNumber(text: string): string | undefined {
  const [, digits, exponent = 0] = /^-?([\d.]{1,64})(?:e([+-]?\d{1,2}))?$/i.exec(text) ?? []
  return digits === undefined ? undefined : shifted(digits, Number(exponent))
}

/** Moves the point to the right, and drops the zeros at both ends, except for `decimalsMin` decimals. */
export function shifted(number: string, places: number, decimalsMin = 0): string {
  const [whole = '', fraction = ''] = number.split('.')
  const point = Math.max(0, whole.length + places)
  const digits = ('0'.repeat(point - whole.length - places) + whole + fraction).padEnd(point, '0')
  const decimals = digits.slice(point).replace(/0+$/, '').padEnd(decimalsMin, '0')
  return (digits.slice(0, point).replace(/^0+/, '') || '0') + (decimals === '' ? '' : `.${decimals}`)
}

export function sumOf(...amounts: string[]): string {
  const decimals = Math.max(...amounts.map((amount) => amount.split('.')[1]?.length ?? 0))
  const unitsOf = (amount: string) => BigInt(amount.replace(/[\d.]+/, (number) => shifted(number, decimals)))
  const sum = amounts.reduce((units, amount) => units + unitsOf(amount), 0n)
  return String(sum).replace(/\d+/, (units) => shifted(units, -decimals, decimals))
}
