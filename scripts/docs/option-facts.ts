/**
 * Compares the docstrings of options with their table: `Default 30 days; 1_000 to 10 years.` has to state the row's values.
 *
 * A row that depends on other options is compared as it is when those have their defaults.
 */
import type { Rule } from '../../src/shared/option-table.ts'

export interface Table {
  readonly rows: () => Readonly<Record<string, Rule<unknown> | ((others: never) => Rule<unknown>)>>
  read(where: string, options: never): object
}

const DAY_MS = 86_400_000
const UNITS: Readonly<Record<string, number>> = {
  s: 1_000,
  min: 60_000,
  hours: 3_600_000,
  days: DAY_MS,
  years: 365 * DAY_MS,
  MiB: 2 ** 20,
}
const QUANTITY = new RegExp(String.raw`\b(\d[\d_]*)(?: (${Object.keys(UNITS).join('|')}))?\b`, 'g')

/** Returns the statements about option `name` that `docstring` lacks. */
export function missingFacts(table: Table, name: string, docstring: string): string[] {
  const row = table.rows()[name]
  if (row === undefined) return ['a row in the table']
  const defaults = table.read('', {} as never)
  const rule = typeof row === 'function' ? row(defaults as never) : row
  const text = docstring
    .replaceAll(/\s+/g, ' ')
    .replaceAll(
      QUANTITY,
      (_, digits: string, unit: string) => `${Number(digits.replaceAll('_', '')) * (UNITS[unit] ?? 1)}`,
    )
    .replaceAll(/`([^`]+)` \(default\)/g, 'Default $1')
    .replaceAll(/`(\w+Ms)`/g, (_, other: string) => inWords(Reflect.get(defaults, other)))
    .replaceAll(/`|(?<=Default):/g, '')
  const facts = []
  if (rule.default !== undefined) facts.push(`Default ${inWords(rule.default)}`)
  if (rule.min !== undefined) facts.push(`${rule.min} to ${rule.max}`)
  return facts.filter((fact) => !new RegExp(String.raw`\b${fact}(?![\w-])`, 'i').test(text))
}

function inWords(value: unknown): string {
  if (Array.isArray(value)) return value.join(' and ') || 'none'
  return typeof value === 'object' && value !== null ? Object.values(value).join(' to ') : String(value)
}
