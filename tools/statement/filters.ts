/**
 * Which rows are compared: by `--where`, or by the rules of a layout.
 *
 * @module
 */

import { plain, unguarded } from './cells.ts'
import type { Rule } from './layouts/layout.ts'
import type { StatementOptions } from './options.ts'

type Meaning = 'compared' | 'skipped' | 'unknown'

export interface Filter {
  readonly at: number
  readonly isPrefix?: true | undefined
  meaningOf(value: string): Meaning
}

export interface Objection {
  readonly at: number
  readonly value: string
  readonly isUnknown: boolean
}

const VALUES_KEPT_MAX = 1_000
const VALUE_CHARS_MAX = 200

export function ruleFilter(at: number, rule: Rule, sign: StatementOptions['sign']): Filter {
  const [wanted, unwanted] = sign === 'negative' ? [rule.refund, rule.payment] : [rule.payment, rule.refund]
  const decide = (value: string): Meaning => {
    if (rule.other?.test(value)) return 'skipped'
    if (wanted?.test(value) || rule.both?.test(value)) return 'compared'
    return unwanted?.test(value) ? 'skipped' : 'unknown'
  }
  const meanings = new Map<string, Meaning>()
  const meaningOf = (value: string): Meaning => {
    if (value.length > VALUE_CHARS_MAX) return 'unknown'
    // A sign such as ✗ must not pass for an empty cell.
    const meaning = meanings.get(value) ?? decide(plain(value) || value)
    if (meanings.size < VALUES_KEPT_MAX) meanings.set(value, meaning)
    return meaning
  }
  return { at, isPrefix: rule.isPrefix, meaningOf }
}

/** A known reason wins: a denied row is no payment, whatever its type means. */
export function objectionTo(cells: readonly (string | undefined)[], filters: readonly Filter[]): Objection | undefined {
  let unknown: Objection | undefined
  for (const filter of filters) {
    const { at } = filter
    const text = unguarded(cells[at] ?? '')
    const value = filter.isPrefix ? text.replace(/_.*/s, '_') : text
    const meaning = filter.meaningOf(value)
    if (meaning === 'skipped') return { at, value, isUnknown: false }
    if (meaning === 'unknown') unknown ??= { at, value, isUnknown: true }
  }
  return unknown
}
