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

interface Join {
  readonly from: string
  /** The last part of `as`. */
  readonly field: string | undefined
}

interface Joined {
  readonly collection: string
  readonly id: unknown
}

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

/** Processes of two releases must give a document the same name. */
function nameOf({ database, collection }: Sent, id: unknown): string {
  return hash('sha256', textOf([database, collection, id]), 'hex')
}

function operatorOf(value: unknown): string {
  return (isPlain(value) && Object.keys(value).find((key) => key.startsWith('$'))) || ''
}

/**
 * The documents that `$lookup` has put into the result of an aggregation, at most `limit` for each collection.
 *
 * Later stages may move them anywhere. So a document under the name of an `as` belongs to that collection, and any other may belong
 * to each joined collection. If a projection has left no `_id` of a collection, each ObjectId in the result may be one.
 */
function joinedIn(stages: unknown, found: readonly unknown[], limit: number): Joined[] {
  const joins = joinsOf(stages)
  const ids = new Map(joins.map(({ from }) => [from, [] as unknown[]]))
  const references: unknown[] = []
  const visit = (value: unknown, field: string | undefined): void => {
    if (field !== '_id' && references.length < limit && Reflect.get(Object(value), '_bsontype') === 'ObjectId')
      references.push(value)
    if (Array.isArray(value)) for (const item of value) visit(item, field)
    if (!isPlain(value)) return
    const named = joins.filter((join) => join.field === field)
    const owners = named.length > 0 || (field === undefined && !replacesRoot(stages)) ? named : joins
    for (const own of new Set(owners.map(({ from }) => ids.get(from) ?? [])))
      if ('_id' in value && own.length < limit) own.push(value['_id'])
    for (const [name, member] of Object.entries(value)) visit(member, name)
  }
  if (joins.length > 0) visit(found, undefined)
  return [...ids].flatMap(([collection, own]) => (own.length > 0 ? own : references).map((id) => ({ collection, id })))
}

/** Also those in the pipelines of `$lookup` and `$facet`. */
function joinsOf(part: unknown): Join[] {
  if (Array.isArray(part)) return part.flatMap(joinsOf)
  if (!isPlain(part)) return []
  const { from, as, pipeline } = Object(Reflect.get(part, '$lookup') ?? Reflect.get(part, '$graphLookup')) as Record<
    string,
    unknown
  >
  const inner = joinsOf(pipeline ?? Object.values(Object(Reflect.get(part, '$facet')) as object))
  return typeof from === 'string' ? [{ from, field: String(as).split('.').at(-1) }, ...inner] : inner
}

function replacesRoot(stages: unknown): boolean {
  return [stages].flat().some((stage) => isPlain(stage) && ('$replaceRoot' in stage || '$replaceWith' in stage))
}
