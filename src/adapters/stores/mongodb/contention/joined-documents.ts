/**
 * Joined documents: those that `$lookup` has put into the result of an aggregation. Pure.
 *
 * Later stages may move them anywhere. So a document under the name of an `as` belongs to that collection, and any other may belong
 * to each joined collection. If a projection has left no `_id` of a collection, each ObjectId in the result may be one.
 *
 * @module
 */

import { isPlain } from '../../../../shared/unknown-values.ts'

interface Join {
  readonly from: string
  /** The last part of `as`. */
  readonly field: string | undefined
}

interface Joined {
  readonly collection: string
  readonly id: unknown
}

/** At most `limit` for each collection. */
export function joinedIn(stages: unknown, found: readonly unknown[], limit: number): Joined[] {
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
