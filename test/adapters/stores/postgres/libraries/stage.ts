/** A database, a guarded pool and a store for the cases of this folder. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, beforeEach } from 'vitest'
import { guardedPool, postgres } from '../../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, type TransactionOptions } from '../../../../../src/index.ts'
import { migratedDatabase } from '../../../../support/database.ts'

const database = await migratedDatabase()
export const url: string = database.url
/** Sees committed rows only. */
export const observer: pg.Pool = new pg.Pool({ connectionString: url, max: 2 })
export const pool: pg.Pool = guardedPool(new pg.Pool({ connectionString: url, max: 5 }))
export const once: LiveOnce<pg.PoolClient> = createOnce({ store: postgres(pool, { acquireTimeoutMs: 60_000 }) })
export const failed: Error = new Error('the work failed')

await observer.query(`
  create table written (name text primary key);
  create table parted (name text primary key) partition by list (name);
  create table parted_rest partition of parted default;
  create table child (parent text references written deferrable initially deferred);
  create function fail(state text) returns int language plpgsql as $$ begin raise using errcode = state; end $$`)
beforeEach(() => observer.query('delete from written; delete from effectively_once.outbox'))
afterAll(async () => {
  await Promise.all([pool.end(), observer.end()])
  await database.drop()
})

export const newOperation = (): { scope: string; key: string; payload: null } => ({
  scope: 'shop',
  key: randomUUID(),
  payload: null,
})

export function run(work: () => Promise<unknown>, options?: TransactionOptions): Promise<unknown> {
  return once.transaction(newOperation(), async () => void (await work()), options)
}

export async function written(): Promise<string[]> {
  return (await observer.query('select name from written order by name')).rows.map(({ name }) => name)
}
