/**
 * Compare: this package against the tools that a user would pick instead, by turns and on the same work.
 *
 * The peers run in another process than this package. On Node.js 20 its AsyncLocalStorage slows every promise of a
 * process, and the peers must not pay for that.
 *
 * @module
 */

import { startDatabase } from '../database.ts'
import { aboutDatabase } from '../guard.ts'
import { core, stores, versionOf } from '../subject.ts'
import type { SuiteOptions, SuiteResult } from '../suite.ts'
import { compareQueues } from './drains.ts'
import { compareRoutes } from './routes.ts'

const PEERS = ['graphile-worker', 'pg-boss', '@node-idempotency/core']

export async function compareSuite({ say, only, pairs = 7, messages = 6_000 }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    await core.createOnce({ store: stores.postgres(database.pool({ max: 1 })) }).migrate()
    const options = { say, pairs, items: messages, wanted: (name: string) => (only ?? name) === name }
    const results = [...(await compareQueues(database, options)), ...(await compareRoutes(database, options))]
    const { durable, versions } = aboutDatabase(database)
    const peers = Object.fromEntries(PEERS.map((name) => [name, versionOf(name)]))
    return { durable, versions: { ...versions, ...peers }, results }
  } finally {
    await database.stop()
  }
}
