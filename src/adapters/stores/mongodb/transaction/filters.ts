/**
 * Filters: the conditions by which a call selects its documents. Pure.
 *
 * @module
 */

import { isPlain } from '../../../../shared/unknown-values.ts'
import type { Document } from '../driver-types.ts'
import type { Sent } from './contention-interface.ts'

export function filtersOf(call: Sent): Document[] {
  return call.collection === '' ? [] : (givenAsFilters(call).filter(isPlain) as Document[])
}

function givenAsFilters({ method, given: [first, second] }: Sent): unknown[] {
  const list = (Array.isArray(first) ? first : []) as readonly (Record<string, Document | undefined> | undefined)[]
  if (method === 'bulkWrite') return list.map((write) => Object.values(write ?? {})[0]?.['filter'])
  // Later stages see other documents than the collection's.
  if (method === 'aggregate') return [list[0]?.['$match']]
  if (method === 'distinct') return [second]
  return /^(insert|initialize)/.test(method) ? [] : [first]
}
