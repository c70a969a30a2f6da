/**
 * Pages: no index finds a customer, because it would cost every write for an act that is rare. So each call of the eraser walks
 * one page of a collection, and compares users' text in this process.
 *
 * @module
 */

import type { ErasePage, Searched } from '../../../../../contracts/store/admin/eraser.ts'
import type { MongoDatabase } from '../../connection/call-runner.ts'
import { refuseNewerFormat } from '../../connection/errors.ts'
import type { Cursor, Document } from '../../driver-types.ts'
import type { CollectionDeclaration } from '../../schema/collection-declaration.ts'

export const SEARCHING = 'searching for data to erase'

/** A page ends after this many bytes, but has at least one document. */
export const BYTES_MAX = 8_388_608

/** A collection, and the newest format of it that this release reads. */
type Walked = readonly [CollectionDeclaration, format: number]

export interface Sized {
  readonly format: number
  readonly pageBytes: number
}

/** The last stage of a pipeline for `readPage`. */
export const SIZED: Document = { $set: { pageBytes: { $bsonSize: '$$ROOT' } } }

/**
 * A page in the order of `_id`. `after` is undefined for the last one.
 *
 * @param stages - Shape each document, and keep its `_id` and `format`.
 */
export async function pageById<Row extends { readonly _id: string }>(
  database: MongoDatabase,
  walked: Walked,
  { first, last, limit, after = '' }: ErasePage & Pick<Searched, 'first' | 'last'>,
  stages: readonly Document[] = [],
): Promise<{ readonly rows: readonly Row[]; readonly after: string | undefined }> {
  const ids = { $match: { _id: { $gt: after, $gte: first, $lte: last } } }
  const pipeline = [ids, { $sort: { _id: 1 } }, { $limit: limit }, ...stages, SIZED]
  const { rows, hasMore } = await database.run(SEARCHING, () =>
    readPage(database.collection(walked[0]).aggregate<Row & Sized>(pipeline), limit, walked),
  )
  return { rows, after: hasMore ? rows.at(-1)?._id : undefined }
}

/** @throws {OnceError} SCHEMA_NEWER, because a newer document may hold data in other members. */
export async function readPage<Row extends Sized>(
  cursor: Cursor<Row>,
  limit: number,
  [{ name }, format]: Walked,
): Promise<{ readonly rows: readonly Row[]; readonly hasMore: boolean }> {
  const rows: Row[] = []
  let bytes = 0
  for await (const row of cursor) {
    refuseNewerFormat(`A document of ${name}`, row, format)
    rows.push(row)
    bytes += row.pageBytes
    if (bytes >= BYTES_MAX) return { rows, hasMore: true }
  }
  return { rows, hasMore: rows.length === limit }
}

/** A stage that leaves the other documents in the page, without their content, because they say where the next page begins. */
export function onlyWhere(condition: Document, ...kept: readonly string[]): Document {
  const place = Object.fromEntries(['_id', 'format', ...kept].map((name) => [name, `$${name}`]))
  return { $replaceWith: { $cond: [condition, { $mergeObjects: ['$$ROOT', { isWanted: true }] }, place] } }
}

export function isWanted(row: object): boolean {
  return 'isWanted' in row
}
