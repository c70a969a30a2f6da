/**
 * String id warning: a payload returns an ObjectId as a string, and a filter with that string matches nothing, without an error.
 *
 * Many applications store such strings on purpose, so the warning needs proof that the field holds ObjectIds. The search for
 * it runs outside the transaction, and the work does not wait for it. Mongoose has cast its filters before they arrive here.
 *
 * @module
 */

import { workInTransaction } from '../../../../domain/transaction/current-work.ts'
import { detached } from '../../../../shared/detach-async-context.ts'
import type { Reporter } from '../../../../shared/reporter.ts'
import { isPlain } from '../../../../shared/unknown-values.ts'
import type { DriverDb } from '../driver-types.ts'
import type { Sent } from './contention-interface.ts'
import { filtersOf } from './filters.ts'

const HEX_ID = /^[\da-f]{24}$/i
const DEPTH_MAX = 8
const ITEMS_MAX = 32
/** The field may have no index, so a search reads only the documents with the highest `_id`. */
const NEWEST = [{ $sort: { _id: -1 } }, { $limit: 1_000 }]
const SEARCH = { readPreference: 'primary', maxTimeMS: 5_000 } as const
/** Within one period, each field is searched once. */
const PERIOD_MS = 60_000
const SEARCHES_MAX = 100

const periods = /* @__PURE__ */ new WeakMap<Reporter, { readonly endsAtMs: number; readonly searched: Set<string> }>()

export function warnOfIdsAsText(client: DriverDb['client'], call: Sent): void {
  const { database, collection, method } = call
  for (const path of fieldsWithHex(filtersOf(call), [], 0)) {
    const reporter = workInTransaction()?.origin?.reporter
    // The keys of a map are data.
    const field = path.replace(/[^.]+/g, (name) => (/^[a-z_]{1,40}\d?$/i.test(name) ? name : '*'))
    if (reporter === undefined || !isDue(reporter, `${database}.${collection} ${field}`)) continue
    const stages = [...NEWEST, { $match: { [path]: { $type: 'objectId' } } }, { $limit: 1 }, { $project: { _id: 1 } }]
    const search = async () => {
      const found = await client.db(database).collection(collection).aggregate(stages, SEARCH).toArray()
      if (found.length === 0) return
      reporter.report(
        'id-as-text',
        `The filter of ${collection}.${method} compares "${field}" with a string, which matches none of the ObjectIds in that field. ` +
          'Jobs, signals and messages carry an ObjectId as a string: write new ObjectId(id) in the filter',
      )
    }
    // After a failure, a call in the next period searches again.
    detached(search).catch(() => {})
  }
}

function fieldsWithHex(value: unknown, path: readonly string[], depth: number): string[] {
  if (typeof value === 'string') return path.length > 0 && HEX_ID.test(value) ? [path.join('.')] : []
  if (depth > DEPTH_MAX) return []
  if (Array.isArray(value)) return value.slice(0, ITEMS_MAX).flatMap((item) => fieldsWithHex(item, path, depth + 1))
  return Object.entries(isPlain(value) ? value : {}).flatMap(([name, member]) =>
    fieldsWithHex(member, name.startsWith('$') ? path : [...path, name], depth + 1),
  )
}

function isDue(reporter: Reporter, field: string): boolean {
  let period = periods.get(reporter)
  if (period === undefined || performance.now() >= period.endsAtMs) {
    period = { endsAtMs: performance.now() + PERIOD_MS, searched: new Set() }
    periods.set(reporter, period)
  }
  if (period.searched.has(field) || period.searched.size >= SEARCHES_MAX) return false
  period.searched.add(field)
  return true
}
