/**
 * Minor unit conversion: between the minor units of `facts` and the decimals of a statement, by moving the point in the text.
 *
 * @module
 */

/** The currencies of ISO 4217 that do not have two decimals. */
const DECIMALS: ReadonlyMap<string, number> = new Map(
  Object.entries({
    0: 'BIF CLP DJF GNF ISK JPY KMF KRW PYG RWF UGX UYI VND VUV XAF XOF XPF',
    3: 'BHD IQD JOD KWD LYD OMR TND',
    4: 'CLF UYW',
  }).flatMap(([decimals, codes]) => codes.split(' ').map((code) => [code, Number(decimals)] as const)),
)

/** @param currency - In upper case. */
export function decimalsOf(currency: string): number {
  return DECIMALS.get(currency) ?? 2
}

export function decimalOf(minor: number, currency: string): string {
  const decimals = decimalsOf(currency)
  const digits = String(Math.abs(minor)).padStart(decimals + 1, '0')
  const text = decimals === 0 ? digits : `${digits.slice(0, -decimals)}.${digits.slice(-decimals)}`
  return minor < 0 ? `-${text}` : text
}

/** Ignores the signs: a refund is positive in most requests, and negative in most statements. */
export function isSameAmount(decimal: string, minor: number, currency: string): boolean {
  const decimals = decimalsOf(currency)
  const [whole = '', fraction = ''] = decimal.split('.')
  const digits = whole + fraction.slice(0, decimals).padEnd(decimals, '0')
  // `minor` is a safe integer, so digits that a number has to round cannot equal it.
  return Math.abs(Number(digits)) === Math.abs(minor) && !/[1-9]/.test(fraction.slice(decimals))
}
