/**
 * Batches: changes many documents in short transactions, and passes over those that another transaction holds.
 *
 * @module
 */

import type { MongoDatabase } from '../connection/call-runner.ts'
import type { MongoSession } from '../driver-types.ts'

/** A transaction must fit into the server's cache, also with large outcomes. */
const PER_TRANSACTION_MAX = 250

/** Returns the results of `change`, and the rows that it could not change. */
export async function inBatches<Row, Result>(
  database: MongoDatabase,
  doing: string,
  rows: readonly Row[],
  change: (group: readonly Row[], session: MongoSession) => Promise<readonly Result[]>,
): Promise<{ readonly done: readonly Result[]; readonly held: readonly Row[] }> {
  const [done, held]: [Result[], Row[]] = [[], []]
  const groups: (readonly Row[])[] = []
  for (let at = 0; at < rows.length; at += PER_TRANSACTION_MAX) groups.push(rows.slice(at, at + PER_TRANSACTION_MAX))
  for (const group of groups) {
    const results = await database.transaction<readonly Result[] | undefined>(
      doing,
      (session) => change(group, session),
      {
        onConflict: () => undefined,
      },
    )
    // A conflict does not name its document. Halving finds it.
    const half = group.length >> 1
    if (results !== undefined) done.push(...results)
    else if (half === 0) held.push(...group)
    else groups.push(group.slice(0, half), group.slice(half))
  }
  return { done, held }
}
