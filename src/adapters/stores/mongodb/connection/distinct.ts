/**
 * Distinct: the values of a field. The server refuses its command `distinct` to a client with the strict Stable API.
 *
 * @module
 */

import type { Collection, Document } from '../driver-types.ts'

/** Each document that matches must have a string in `field`. Throws the driver's errors. */
export async function distinct<T>(collection: Collection<T>, field: string, $match: Document = {}): Promise<string[]> {
  const groups = await collection.aggregate<{ _id: string }>([{ $match }, { $group: { _id: `$${field}` } }]).toArray()
  return groups.map(({ _id }) => _id)
}
