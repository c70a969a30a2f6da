/**
 * Lock names: the documents that a call writes or returns, as names for locks and turns. Pure.
 *
 * A conflict does not name its document, so the filter stands for it. A wrong guess only costs a wait or another conflict.
 *
 * @module
 */

import { hash } from 'node:crypto'
import { isPlain } from '../../../../shared/unknown-values.ts'
import type { Document } from '../driver-types.ts'
import type { Sent } from '../transaction/contention-interface.ts'
import { filtersOf } from '../transaction/filters.ts'
import { textOf } from '../transaction/journal.ts'
import { joinedIn } from './joined-documents.ts'

/** Of one call. */
const NAMES_MAX = 32
const CHANGES = /^(update|replace|delete|findOneAnd|bulkWrite)/
/** Conditions such as "enough in stock" differ between customers who want the same document. */
const CONDITION = /^\$(gte?|lte?|ne|nin|not|exists)$/

export interface Target {
  readonly name: string
  /** The name is that of a document, and not of a filter. */
  readonly isId: boolean
}

interface Found {
  readonly _id?: unknown
  /** With `includeResultMetadata`, and in the driver 5. */
  readonly value?: Found | null
}

export function changes({ collection, method }: Sent): boolean {
  return collection === '' || CHANGES.test(method)
}

export function targetsOf(call: Sent): Target[] {
  if (!changes(call)) return []
  const filters = call.collection === '' ? (call.given as Document[]) : filtersOf(call)
  return filters.slice(0, NAMES_MAX).map((filter) => {
    const { _id } = filter as Found
    if (_id !== undefined && operatorOf(_id) === '') return { name: nameOf(call, _id), isId: true }
    const fixed = Object.entries(filter).filter(([key, value]) => key !== '$expr' && !CONDITION.test(operatorOf(value)))
    return { name: nameOf(call, fixed.length > 0 ? fixed : [filter]), isId: false }
  })
}

/** The documents that the work sees in this result: the collection of each, by its name. */
export function namesIn(call: Sent, result: unknown): Map<string, string> {
  const names = new Map<string, string>()
  const isFind = call.method.startsWith('find')
  if (!isFind && call.method !== 'aggregate') return names
  const found = (Array.isArray(result) ? result.slice(0, NAMES_MAX) : [result]) as (Found | null)[]
  const add = (collection: string, id: unknown) => {
    if (id != null && operatorOf(id) === '') names.set(nameOf({ ...call, collection }, id), collection)
  }
  // A projection may leave the id out.
  const asked = found[0] == null ? undefined : (filtersOf(call)[0] as Found | undefined)?._id
  for (const one of found) add(call.collection, one?._id ?? one?.value?._id ?? asked)
  if (!isFind) for (const { collection, id } of joinedIn(call.given[0], found, NAMES_MAX)) add(collection, id)
  return names
}

/** Release 0.3.0 gives its turns the same names. */
function nameOf({ database, collection }: Sent, id: unknown): string {
  return hash('sha256', textOf([database, collection, id]), 'hex')
}

function operatorOf(value: unknown): string {
  return (isPlain(value) && Object.keys(value).find((key) => key.startsWith('$'))) || ''
}
