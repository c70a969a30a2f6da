/**
 * Checks what a browser sends with a file.
 *
 * @module
 */

import { INSTANT_MAX_MS } from '../../../src/admin/period.ts'
import { boolean, choice, OptionTable } from '../../../src/shared/option-table.ts'
import { refuseUnknownOptions } from '../../../src/shared/options.ts'
import { DATE_ORDERS, DECIMALS, ROLES, type StatementOptions } from '../../statement/options.ts'
import { zoneOf } from '../../statement/zone.ts'
import type { Comparing, Uploads } from '../protocol.ts'

const TEXT_CHARS_MAX = 1_000
const CONDITIONS_MAX = 20

const optional = (check: (name: string, value: never) => unknown) => ({ default: undefined, check })
const OPTIONS = new OptionTable<StatementOptions, keyof StatementOptions>(() => ({
  column: optional((name, column: object) => {
    refuseUnknownOptions(name, column, ROLES)
    for (const one of Object.values(column)) text(name, one)
    return column
  }),
  where: optional((name, where: unknown) => {
    const isPair = (one: unknown) => Array.isArray(one) && one.length === 2 && one[0] !== ''
    if (Array.isArray(where) && where.length <= CONDITIONS_MAX && where.every(isPair)) {
      return where.map(([column, value]: unknown[]) => [text(name, column), text(name, value)])
    }
    throw new TypeError(`${name} takes at most ${CONDITIONS_MAX} pairs of a column and a value (CONDITIONS_MAX)`)
  }),
  sign: choice(['positive', 'negative'], undefined),
  decimal: choice(DECIMALS, undefined),
  dateOrder: choice(DATE_ORDERS, undefined),
  zone: optional(text),
  encoding: optional(text),
  currency: optional(text),
  // Without it, the name of the column decides.
  minorUnits: optional(boolean(false).check),
  acceptFailed: optional(boolean(false).check),
}))

export function checkedStart(given: Uploads['columns']['given']): Uploads['columns']['given'] {
  refuseUnknownOptions('columns', given, ['options', 'isCut'])
  if (typeof given.isCut !== 'boolean') throw new TypeError('isCut must be true or false')
  return { options: OPTIONS.read('options', given.options), isCut: given.isCut }
}

/** `once.admin.compare` checks the period, `sign` and `edgeMs`, and the reader checks the zone. Both ends become instants. */
export function checkedComparing(given: Comparing): Comparing {
  const names = ['effect', 'fileName', 'options', 'fromMs', 'toMs', 'zoned', 'resultField', 'sign', 'edgeMs']
  refuseUnknownOptions('compare', given, names)
  const { effect, fileName, resultField = 'id' } = given
  for (const [name, value] of Object.entries({ effect, fileName, resultField })) text(name, value)
  const { zoned = [], ...others } = given
  if (!Array.isArray(zoned)) throw new TypeError('zoned takes a list of fromMs and toMs')
  const options = OPTIONS.read('options', given.options)
  const zone = zoneOf(options.zone ?? '')
  const end = (name: 'fromMs' | 'toMs') => {
    const isClock = zoned.includes(name) && Number.isInteger(given[name]) && Math.abs(given[name]) <= INSTANT_MAX_MS
    return zone !== undefined && isClock ? zone(given[name]) : given[name]
  }
  return { ...others, options, fromMs: end('fromMs'), toMs: end('toMs') }
}

function text(name: string, value: unknown): string {
  if (typeof value === 'string' && value.length <= TEXT_CHARS_MAX) return value
  throw new TypeError(`${name} takes text of at most ${TEXT_CHARS_MAX} characters (TEXT_CHARS_MAX)`)
}
