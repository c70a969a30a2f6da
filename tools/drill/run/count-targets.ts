/**
 * Count targets: where a count looks for its effects, so that the advice can tell which step made too many or too few.
 *
 * @module
 */

import type { Count } from '../file/format.ts'
import type { Drill } from '../file/validate.ts'

export type Counted =
  | { readonly kind: 'sql' /** In lower case, without their schema. */; readonly tables: readonly string[] }
  /** 'other' is a function that asks the provider, or that does not show what it asks. */
  | { readonly kind: 'queue' | 'redis' | 'other' }

export function countedOf({ counts }: Pick<Drill, 'counts'>): Readonly<Record<string, Counted>> {
  return Object.fromEntries(counts.map(([name, count]) => [name, placeOf(count)]))
}

function placeOf(count: Count): Counted {
  if (typeof count === 'object') return { kind: 'queue' }
  // The source of a function usually holds its query.
  const text = String(count).replaceAll('"', '').toLowerCase()
  const tables = [...text.matchAll(/\b(?:from|join)\s+(?:[\w$]+\.)?([\w$]+)/g)].map(([, table = '']) => table)
  if (typeof count === 'string') return { kind: 'sql', tables }
  if (text.includes('provider')) return { kind: 'other' }
  if (tables.length > 0) return { kind: 'sql', tables }
  return { kind: text.includes('redis') ? 'redis' : 'other' }
}
