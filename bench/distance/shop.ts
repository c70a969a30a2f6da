/**
 * Shop: the set-up that the manual recommends, a guarded pool with default options, behind a proxy that delays it.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import pg from 'pg'
import type { LiveOnce } from '../../src/index.ts'
import { type CountingProxy, roundTripProxy } from '../../test/support/round-trip-proxy.ts'
import type { BenchDatabase } from '../database.ts'
import { core, stores } from '../subject.ts'
import { type Routes, startRoutes } from './routes.ts'

export interface Shop {
  readonly once: LiveOnce<pg.PoolClient>
  readonly pool: pg.Pool
  readonly proxy: CountingProxy
  readonly routes: Routes
  /** Bypasses the proxy. */
  readonly admin: pg.Pool
}

export interface Figure {
  readonly samples: readonly number[]
  readonly baseline?: number
}

export type Measure = (shop: Shop, size: { readonly rounds: number; readonly jobs: number }) => Promise<Figure[]>

export type Queryable = Pick<pg.Pool, 'query'>

const ROUND_TRIP_MS = 4

/** Each shop has new tables, because the rows of one measurement would change the counts of the next. */
export async function withShop<T>(database: BenchDatabase, use: (shop: Shop) => Promise<T>): Promise<T> {
  const admin = database.pool({ max: 2 })
  await admin.query(`
    create extension if not exists pg_stat_statements;
    drop schema if exists effectively_once cascade;
    drop table if exists stock;
    create table stock as select 1 as id, 0 as sold;
    truncate orders`)
  const proxy = await roundTripProxy(database.url, ROUND_TRIP_MS)
  const pool = stores.guardedPool(new pg.Pool({ connectionString: proxy.url }))
  const once = core.createOnce({ store: stores.postgres(pool), quiet: true })
  const routes = await startRoutes(once)
  try {
    await once.migrate()
    return await use({ once, pool, proxy, routes, admin })
  } finally {
    routes.close()
    await once.close()
    // The server may stop while the last goodbye is still in the proxy.
    await pool.on('error', () => {}).end()
    proxy.close()
  }
}

export async function readStock(on: Queryable): Promise<void> {
  await on.query('select sold from stock where id = $1', [1])
}

/** Not prepared, like the statements of most ORMs. */
export async function insertOrder(on: Queryable): Promise<void> {
  await on.query('insert into orders (customer, amount_cents) values ($1, $2)', ['c-7', 4_200])
}

export function newOperation(): { scope: string; key: string; payload: null } {
  return { scope: 'bench', key: randomUUID(), payload: null }
}
