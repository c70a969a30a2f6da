/**
 * Distance: a shop with default options, whose database is some milliseconds away.
 *
 * @module
 */

import { startDatabase } from '../database.ts'
import { aboutDatabase } from '../guard.ts'
import { median, quartiles } from '../paired.ts'
import { type Result, valueResult } from '../report.ts'
import type { SuiteOptions, SuiteResult } from '../suite.ts'
import { idle, oldSnapshot, oneKey } from './background.ts'
import { overload } from './overload.ts'
import { hotRow, insertAndStart, readsAndWrites } from './round-trips.ts'
import { type Measure, withShop } from './shop.ts'
import { wake } from './wake.ts'

type Goal = Pick<Result, 'name' | 'unit' | 'direction' | 'limit'>

const atMost = (name: string, limit: number, unit: string): Goal => ({ name, limit, unit, direction: 'lower' })
const atLeast = (name: string, limit: number, unit: string): Goal => ({ name, limit, unit, direction: 'higher' })

/** A measurement returns one figure for each of its goals, in their order. */
const MEASUREMENTS: readonly (readonly [Measure, ...Goal[]])[] = [
  [readsAndWrites, atMost('distance-route', 12, 'trips')],
  [insertAndStart, atMost('distance-start', 4, 'trips')],
  [hotRow, atMost('distance-hot-row', 4, 'trips')],
  [overload, atLeast('distance-overload', 0.8, 'of the capacity'), atLeast('distance-overload-jobs', 8, 'jobs/s')],
  [wake, atMost('distance-wake', 30, 'ms')],
  [oneKey, atMost('distance-one-key', 1.3, 'commits/event')],
  [idle, atMost('distance-idle', 10, 'statements/s')],
  [oldSnapshot, atMost('distance-old-snapshot', 100, 'pages/claim')],
]

export async function distanceSuite({ say, only, pairs = 11, messages = 6_000 }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase({ shared_preload_libraries: 'pg_stat_statements' })
  const wanted = ({ name }: Goal) => (only ?? name) === name
  try {
    const results: Result[] = []
    for (const [measure, ...goals] of MEASUREMENTS) {
      if (!goals.some(wanted)) continue
      const figures = await withShop(database, (shop) => measure(shop, { rounds: pairs, jobs: messages }))
      for (const [at, goal] of goals.entries()) {
        const { samples = [], baseline = null } = figures[at] ?? {}
        const spread = { value: median(samples), quartiles: quartiles(samples), pairs: samples.length }
        if (wanted(goal)) results.push(valueResult({ ...goal, ...spread, baseline }, say))
      }
    }
    return { ...aboutDatabase(database), results }
  } finally {
    await database.stop()
  }
}
