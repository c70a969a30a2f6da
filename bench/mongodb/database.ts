/**
 * Database: a private MongoDB whose commits are in the journal before they are answered, and the user's side of the work.
 *
 * @module
 */

import { type ClientSession, type Collection, type Db, MongoClient } from 'mongodb'
import type * as MongoModule from '../../src/adapters/stores/mongodb/index.ts'
import type { LiveOnce } from '../../src/once/once-type.ts'
import { startMongo } from '../../test/support/services/mongodb.ts'
import { type CpuMeter, programCpu } from '../cpu.ts'
import { core, DIST } from '../subject.ts'
import type { SuiteResult } from '../suite.ts'

/** `effectively-once/mongodb` */
export const entryPoint: typeof MongoModule = (await import(
  new URL('stores/mongodb/index.js', DIST).href
)) as typeof MongoModule

/** The figures are about work, not about a starved cache. */
const CACHE = { setParameter: 1, wiredTigerEngineRuntimeConfig: 'cache_size=2G' }
/** The same as those of the guarded transaction. */
const CONCERNS = { readConcern: { level: 'snapshot' }, writeConcern: { w: 'majority' } } as const

export interface BenchMongo {
  readonly url: string
  readonly client: MongoClient
  /** CPU of this process, and of all mongod and mongos. */
  readonly cpu: CpuMeter
  /** Writes the dirty pages out, so that the next measurement does not pay for the one before. */
  settle(): Promise<void>
}

export async function withMongo(
  shape: 'one' | 'sharded',
  measure: (database: BenchMongo) => Promise<Omit<SuiteResult, 'durable'>>,
): Promise<SuiteResult> {
  const deployment = await startMongo(shape)
  const client = new MongoClient(deployment.url)
  const everywhere = async (command: object) =>
    void (await Promise.all(deployment.nodes.map((one) => one.admin(command))))
  const read = () => {
    const { user, system } = process.cpuUsage()
    return { client: user + system, server: programCpu('mongod') + programCpu('mongos') }
  }
  try {
    await everywhere(CACHE)
    const { version } = await client.db('admin').command({ buildInfo: 1 })
    const { config } = await (await deployment.primary()).admin({ replSetGetConfig: 1 })
    const { results, versions } = await measure({
      url: deployment.url,
      client,
      cpu: { read },
      settle: () => everywhere({ fsync: 1 }),
    })
    return { durable: config.writeConcernMajorityJournalDefault, versions: { ...versions, mongodb: version }, results }
  } finally {
    await client.close()
    await deployment.stop()
  }
}

/** The package on a migrated database with the collection `orders`. */
export async function shopOn(db: Db): Promise<Shop> {
  const once = core.createOnce({ store: entryPoint.mongodb(db, { answerTimeoutMs: 60_000 }) })
  await once.migrate()
  return { db, once, orders: await db.createCollection('orders') }
}

export interface Shop {
  readonly db: Db
  readonly once: LiveOnce<MongoModule.MongoTx<Db>>
  readonly orders: Collection
}

/** The transaction without this package. */
export function bareTransaction(db: Db, work: (session: ClientSession) => Promise<unknown>): Promise<unknown> {
  return db.client.withSession((session) => session.withTransaction(work, CONCERNS))
}
