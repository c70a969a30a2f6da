/**
 * Compare: this package against the tools that a user would pick instead, by turns and on the same work.
 *
 * The peers run in another process than this package. On Node.js 20 its AsyncLocalStorage slows every promise of a
 * process, and the peers must not pay for that.
 *
 * @module
 */

import { join } from 'node:path'
import { fromNpm } from '../../scripts/versions/install.ts'
import { NEEDS } from '../../scripts/versions/needs.ts'
import { NEWEST } from '../../scripts/versions/packages.ts'
import { type BenchDatabase, startDatabase } from '../database.ts'
import { aboutDatabase } from '../guard.ts'
import { installPeers } from '../peers.ts'
import type { Result } from '../report.ts'
import { core, stores, versionOf } from '../subject.ts'
import type { SuiteOptions, SuiteResult } from '../suite.ts'
import { AT_LEAST_ONCE, compareQueues, nameOf, SAME_PROMISE } from './drains.ts'
import type { CompareOptions } from './options.ts'
import { compareReadme, README_RESULTS } from './readme.ts'
import { compareRoutes } from './routes.ts'

const QUEUES = ['graphile-worker', 'pg-boss']
const GUARD = '@node-idempotency/core'

export async function compareSuite({ say, only, pairs = 7, messages = 6_000 }: SuiteOptions): Promise<SuiteResult> {
  const options = {
    say,
    pairs,
    items: messages,
    wanted: (name: string) => (only ?? name) === name || name.startsWith(`${only}-`),
  }
  await installPeers()
  const newest = await compareNewest(options)
  const { durable, versions, results } = await onNewDatabase(async (database) => [
    ...(await compareQueues(database, AT_LEAST_ONCE, options)),
    ...(await compareRoutes(database, options)),
  ])
  const hasReadme = README_RESULTS.some(({ name }) => options.wanted(name))
  const readme = hasReadme ? (await onNewDatabase((database) => compareReadme(database, options))).results : []
  const peers = {
    ...Object.fromEntries(QUEUES.map((name) => [name, versionOf(name)])),
    [GUARD]: versionOf(GUARD, 'peers'),
  }
  return {
    durable,
    versions: { ...versions, ...peers, ...newest.versions },
    results: [...newest.results, ...results, ...readme],
  }
}

/** The newest peers need a newer Node.js than the project, and a database without the schemas of their older releases. */
async function compareNewest(options: CompareOptions): Promise<Omit<SuiteResult, 'durable'>> {
  if (!SAME_PROMISE.map(nameOf).some(options.wanted)) return { versions: {}, results: [] }
  const node = await NEEDS.node24()
  const peers = await fromNpm({
    ...Object.fromEntries(Object.entries(NEWEST).filter(([name]) => QUEUES.includes(name))),
    // pg-boss imports this peer dependency, and `fromNpm` installs none by itself.
    '@opentelemetry/api': versionOf('@opentelemetry/api'),
  })
  const newest = { node: join(node.path ?? '', 'node'), folder: peers.folder }
  const { results } = await onNewDatabase((database) => compareQueues(database, SAME_PROMISE, { ...options, newest }))
  return { versions: { 'same-promise': `${node.versions}, ${peers.versions}` }, results }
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
