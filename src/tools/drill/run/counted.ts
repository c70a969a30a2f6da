/**
 * Counted: where a count looks for its effects, so that the advice can tell which step made too many or too few.
 *
 * @module
 */

import type { Drill } from '../file/checked.ts'

export type Counted =
  | { readonly kind: 'sql' /** In lower case, without their schema. */; readonly tables: readonly string[] }
  | { readonly kind: 'queue' }
  | { readonly kind: 'function' }

export function countedOf({ counts }: Pick<Drill, 'counts'>): Readonly<Record<string, Counted>> {
  return Object.fromEntries(
    counts.map(([name, count]): [string, Counted] => {
      if (typeof count !== 'string') return [name, { kind: typeof count === 'function' ? 'function' : 'queue' }]
      const sql = count.replaceAll('"', '').toLowerCase()
      const tables = [...sql.matchAll(/\b(?:from|join)\s+(?:[\w$]+\.)?([\w$]+)/g)].map(([, table = '']) => table)
      return [name, { kind: 'sql', tables }]
    }),
  )
}
