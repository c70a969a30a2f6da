/**
 * Grouping stages: the end of each pipeline of the inspector. The server sums the rows up, so the answer is small with any backlog.
 *
 * @module
 */

import type { Standstill, StandstillState } from '../../../../../contracts/store/admin/inspector.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { refuseNewerFormat } from '../../connection/errors.ts'
import type { Document } from '../../driver-types.ts'
import type { CollectionDeclaration } from '../../schema/collection-declaration.ts'

/** A look reads every unfinished document, which takes longer than the calls of the flows. */
const LOOK_MS = 60_000

/** One look at the database. */
export interface Look {
  readonly database: MongoDatabase
  readonly now: Date
  /** Work that began after this instant may still continue by itself. */
  readonly still: Date
  readonly limit: number
  readonly rowsMax: number | undefined
}

/** The expressions that judge one document. */
export interface Judge {
  /** Null if the document does not stand still. */
  readonly state: unknown
  /** Documents with the same state and the same value of this are one group. */
  readonly by: unknown
  readonly since: unknown
  /** The members of `First`. The lowest of a group is shown, so the first member gives the order. */
  readonly first: Document
}

/** A member that the document lacks is absent or null. */
export interface First {
  readonly id: string
  readonly name?: string | null
  readonly version?: number
  readonly consumer?: string
  readonly scope?: string
  readonly key?: string | null
  readonly effect?: string
  readonly providerKey?: string
  readonly attempts?: number
  readonly dueAt?: Date | null
  readonly lastError?: string | null
  readonly lane?: number
}

export interface Group {
  readonly state: StandstillState
  readonly count: number
  readonly groups: number
  readonly since: Date
  readonly first: First
}

/** The value of the first condition that holds, or null. */
export function firstOf(...cases: readonly (readonly [condition: unknown, value: unknown])[]): unknown {
  return cases.reduceRight<unknown>((otherwise, [condition, value]) => ({ $cond: [condition, value, otherwise] }), null)
}

/** Null and a missing field sort before every date, so a comparison alone would take them for the past. */
export function isBy(field: string, instant: Date): Document {
  return { $and: [{ $gt: [field, null] }, { $lte: [field, instant] }] }
}

/** The stages that keep the first `rowsMax` documents in the order of an index. None without that bound. */
export function firstRows({ rowsMax }: Pick<Look, 'rowsMax'>, order: Document): Document[] {
  return rowsMax === undefined ? [] : [{ $sort: order }, { $limit: rowsMax }]
}

/** The first `rowsMax` documents of each filter, so that a flood in one hides no other. */
export function firstOfEach(
  look: Look,
  { name: coll }: CollectionDeclaration,
  filters: readonly Document[],
  order: Document,
): Document[] {
  const [first = [], ...others] = filters.map(($match) => [{ $match }, ...firstRows(look, order)])
  return [...first, ...others.map((pipeline) => ({ $unionWith: { coll, pipeline } }))]
}

/** The oldest `look.limit` groups of each state. @throws {OnceError} SCHEMA_NEWER. */
export async function groupsOf(
  look: Look,
  collection: CollectionDeclaration,
  format: number,
  stages: readonly Document[],
  { state, by, since, first }: Judge,
): Promise<Group[]> {
  const found = await aggregated<Group & { readonly format: number }>(look, collection, [
    ...stages,
    { $set: { judged: { $cond: [{ $gt: ['$format', format] }, 'newer', state] } } },
    { $match: { judged: { $ne: null } } },
    {
      $group: {
        _id: { state: '$judged', by },
        count: { $sum: 1 },
        since: { $min: since },
        first: { $min: first },
        format: { $max: '$format' },
      },
    },
    {
      $group: {
        _id: '$_id.state',
        groups: { $sum: 1 },
        oldest: { $topN: { n: look.limit, sortBy: { since: 1 }, output: '$$ROOT' } },
      },
    },
    { $unwind: '$oldest' },
    { $replaceWith: { $mergeObjects: ['$oldest', { state: '$_id', groups: '$groups' }] } },
    // The messages of one transaction have the same age.
    { $sort: { since: 1, 'first.order': 1 } },
  ])
  for (const group of found) refuseNewerFormat(`A document of ${collection.name}`, group, format)
  return found
}

export function aggregated<Row>(
  { database }: Pick<Look, 'database'>,
  collection: CollectionDeclaration,
  pipeline: readonly Document[],
  hint?: string,
): Promise<Row[]> {
  const maxTimeMS = Math.max(LOOK_MS, database.answerTimeoutMs)
  const read = () =>
    database
      .collection(collection)
      .aggregate<Row>(pipeline, { allowDiskUse: true, maxTimeMS, ...(hint && { hint }) })
      .toArray()
  return database.answer('looking for work that stands still', read, maxTimeMS)
}

export function toStandstill({ state, count, groups, since, first }: Group, now: Date): Omit<Standstill, 'of'> {
  const { id, version, consumer, scope, effect, providerKey, attempts, dueAt } = first
  const texts = { key: first.key ?? undefined, lastError: first.lastError ?? undefined }
  const dueInMs = dueAt instanceof Date ? dueAt.getTime() - now.getTime() : undefined
  return {
    state,
    name: first.name ?? undefined,
    version,
    consumer,
    count,
    groups,
    oldestMs: Math.max(0, now.getTime() - since.getTime()),
    first: { id, scope, effect, providerKey, attempts, dueInMs, ...texts },
  }
}
