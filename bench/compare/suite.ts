/**
 * Compare: this package against the tools that a user would pick instead, by turns and on the same work.
 *
 * The peers run in another process than this package. So they pay nothing for its AsyncLocalStorage or its garbage.
 *
 * @module
 */

import { type BenchDatabase, startDatabase } from '../database.ts'
import { aboutDatabase } from '../guard.ts'
import { installPeers } from '../peers.ts'
import type { Result } from '../report.ts'
import { core, stores, versionOf } from '../subject.ts'
import type { SuiteOptions, SuiteResult } from '../suite.ts'
import { AT_LEAST_ONCE, compareQueues, MAIL, nameOf, SAME_PROMISE } from './drains.ts'
import { compareReadme, README_RESULTS } from './readme.ts'
import { compareRoutes } from './routes.ts'

const QUEUES = ['graphile-worker', 'pg-boss']
const ON_DEMAND = ['@node-idempotency/core', '@dbos-inc/dbos-sdk']

export async function compareSuite({ say, only, pairs = 7, messages = 6_000 }: SuiteOptions): Promise<SuiteResult> {
  const options = {
    say,
    pairs,
    items: messages,
    wanted: (name: string) => (only ?? name) === name || name.startsWith(`${only}-`),
  }
  await installPeers()
  // A database of its own, so that these rounds leave no records in the tables of the next comparisons.
  const apart = async (comparisons: typeof MAIL) =>
    comparisons.map(nameOf).some(options.wanted)
      ? (await onNewDatabase((database) => compareQueues(database, comparisons, options))).results
      : []
  const [samePromise, mail] = [await apart(SAME_PROMISE), await apart(MAIL)]
  const { durable, versions, results } = await onNewDatabase(async (database) => [
    ...(await compareQueues(database, AT_LEAST_ONCE, options)),
    ...(await compareRoutes(database, options)),
  ])
  const hasReadme = README_RESULTS.some(({ name }) => options.wanted(name))
  const readme = hasReadme ? (await onNewDatabase((database) => compareReadme(database, options))).results : []
  const peers = {
    ...Object.fromEntries(QUEUES.map((name) => [name, versionOf(name)])),
    ...Object.fromEntries(ON_DEMAND.map((name) => [name, versionOf(name, 'peers')])),
  }
  return {
    durable,
    versions: { ...versions, ...peers },
    results: [...samePromise, ...mail, ...results, ...readme],
  }
}

async function onNewDatabase(measure: (database: BenchDatabase) => Promise<Result[]>): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    await core.createOnce({ store: stores.postgres(database.pool({ max: 1 })) }).migrate()
    return { ...aboutDatabase(database), results: await measure(database) }
  } finally {
    await database.stop()
  }
}
