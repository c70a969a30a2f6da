/**
 * Expressions for pipelines: database time, and values that stay values.
 *
 * Every stored instant is a BSON date that comes from the server's `$$NOW`, never from the process. (I14)
 *
 * @module
 */

import type { Document } from '../driver-types.ts'

/** Database time, in a pipeline, in `$expr` and in a projection. An index serves `{ $expr: { $lte: ['$dueAt', NOW] } }`. */
export const NOW = '$$NOW'

/** The instant `ms` from now, by the database's clock. */
export function fromNow(ms: number): Document {
  return { $add: [NOW, Math.round(ms)] }
}

/** Milliseconds until the instant in this field, such as `$dueAt`. Negative if it has passed; null if the field is missing. */
export function msUntil(field: string): Document {
  return { $subtract: [field, NOW] }
}

/** A pipeline reads a text that starts with `$` as the name of a field, so every value in it needs this. */
export function literal(value: unknown): Document {
  return { $literal: value }
}

/** `literal` for each member that is not undefined, for `$set` and `$replaceWith`. */
export function literals(values: object): Record<string, Document> {
  const fields: Record<string, Document> = {}
  for (const [name, value] of Object.entries(values)) if (value !== undefined) fields[name] = literal(value)
  return fields
}
