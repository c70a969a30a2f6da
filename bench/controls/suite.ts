/**
 * Controls: limits and waits of jobs. `--only` takes the first word of a result.
 *
 * @module
 */

import { startDatabase } from '../database.ts'
import { aboutDatabase } from '../guard.ts'
import type { Result } from '../report.ts'
import type { SuiteOptions, SuiteResult } from '../suite.ts'
import { claim } from './claim.ts'
import { limit } from './limit.ts'
import { openShop, type Shop } from './shop.ts'
import { signal, waiting } from './waits.ts'

export async function controlsSuite(options: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  const results: Result[] = []
  const shops: Shop[] = []
  const open = async () => {
    const shop = await openShop(database)
    shops.push(shop)
    return shop
  }
  const close = () => Promise.all(shops.splice(0).map((shop) => shop.close()))
  try {
    for (const [name, measure] of Object.entries({ limit, claim, signal, waiting })) {
      if (options.only?.startsWith(name) !== false) results.push(...(await measure(open, options, database)))
      await close()
    }
    return { ...aboutDatabase(database), results }
  } finally {
    await close()
    await database.stop()
  }
}
