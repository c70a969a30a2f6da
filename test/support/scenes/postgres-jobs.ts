/** Leased operations on a database of their own, for tests that are specific to PostgreSQL. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { Connections } from '../../../src/adapters/stores/postgres/connection/connection-limiter.ts'
import type { PostgresSettings } from '../../../src/adapters/stores/postgres/connection/store-settings.ts'
import { PostgresJobs } from '../../../src/adapters/stores/postgres/job/store.ts'
import { PostgresProgress } from '../../../src/adapters/stores/postgres/job/stream-and-schedule-progress.ts'
import { watchOf } from '../../../src/adapters/stores/postgres/lost-commits/watch.ts'
import type { NewJob, NewStep } from '../../../src/contracts/store/job/job-store.ts'
import type { NewRecord } from '../../../src/contracts/store/operation/operation-store.ts'
import { migratedDatabase } from '../database.ts'

export interface JobsDatabase {
  readonly url: string
  /** Pool of the tests themselves. */
  readonly admin: pg.Pool
  /** Leased operations on a pool of their own. */
  jobs(
    pool?: pg.PoolConfig,
    settings?: Partial<PostgresSettings>,
  ): PostgresJobs<pg.PoolClient> & { readonly pool: pg.Pool; readonly settings: PostgresSettings }
  close(): Promise<void>
}

export function jobsOn(
  pool: pg.Pool,
  connections: Connections<pg.PoolClient>,
  settings: PostgresSettings,
): PostgresJobs<pg.PoolClient> {
  const progress = new PostgresProgress(connections, settings)
  return new PostgresJobs(pool, pool.options.max, connections, settings, watchOf({ pool, settings, progress }))
}

export async function openJobs(): Promise<JobsDatabase> {
  const database = await migratedDatabase()
  const admin = new pg.Pool({ connectionString: database.url, max: 6 })
  admin.on('error', () => {})
  await admin.query('create table business (name text not null)')
  const pools: pg.Pool[] = [admin]
  return {
    url: database.url,
    admin,
    jobs(config = {}, settings = {}) {
      const pool = new pg.Pool({ connectionString: database.url, max: 10, pipeline: true, ...config })
      pool.on('error', () => {})
      pools.push(pool)
      const max = pool.options.max
      const connections = new Connections<pg.PoolClient>(pool, {
        limit: Math.max(1, max - 1),
        acquireTimeoutMs: 5_000,
        waitersMax: 10_000,
      })
      const all = { schema: '"effectively_once"', answerTimeoutMs: 10_000, prepare: true, ...settings }
      return Object.assign(jobsOn(pool, connections, all), { pool, settings: all })
    },
    async close() {
      await Promise.all(pools.filter((pool) => !pool.ending).map((pool) => pool.end()))
      await database.drop()
    },
  }
}

export function newJob(over: Partial<NewJob> = {}): NewJob {
  return {
    id: randomUUID(),
    scope: '["tenant"]',
    token: randomUUID(),
    fingerprint: { mode: 'canonical', keyId: null, value: Buffer.alloc(32, 7) },
    kind: null,
    version: 1,
    payload: null,
    ...over,
  }
}

export function recordOf(job: NewJob, over: Partial<NewRecord> = {}): NewRecord {
  const { id, scope, token, fingerprint } = job
  return {
    id,
    scope,
    token,
    fingerprint,
    state: 'succeeded',
    outcomeVersion: 1,
    outcome: '"done"',
    retentionMs: 3_600_000,
    ...over,
  }
}

export function newStep(name: string, over: Partial<NewStep> = {}): NewStep {
  return { name, position: 0, type: 'memo', state: 'done', result: '1', resultVersion: 1, ...over }
}

export const EFFECT = { delivery: 'keyed', request: '{"a":1}', requestHash: 'ab', providerKey: 'pk-1' } as const
