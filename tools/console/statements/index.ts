/**
 * The questions of the page Statement. Their code holds the CSV parser, so the first upload loads it.
 *
 * @module
 */

import type { Upload } from '../handler-types.ts'
import type { Uploads } from '../protocol.ts'

/** A million rows of a wide report have about half of it. */
export const UPLOAD_BYTES_MAX = 1_000_000_000

export const uploads: { readonly [Name in keyof Uploads]: Upload<Name> } = {
  columns: async (...given) => await (await import('./columns.ts')).columns(...given),
  compare: async (...given) => await (await import('./compare.ts')).compare(...given),
}
