import pg from 'pg'
import { afterAll } from 'vitest'
import { poolOf, postgresJs } from '../../../src/adapters/stores/postgres-js/index.ts'
import type { OpenStore, StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { migratedDatabase } from '../database.ts'
import type { Driver, Options, Sql } from '../postgres-js.ts'
import { empty } from '../tables.ts'
import { openOn, type PgTx } from './postgres.ts'

interface Database {
  readonly sql: Sql
  readonly observer: pg.Pool
}

const OPEN = "select from pg_stat_activity where datname = current_database() and state like 'idle in%'"

/** As `postgresHarness`, but the store and the work's writes use postgres.js. `pg` only observes. */
export function postgresJsHarness(driver: Driver, options: Options = {}): StoreHarness<PgTx> {
  const free: Database[] = []
  afterAll(() => Promise.all(free.map(({ sql }) => sql.end({ timeout: 0 }))))
  return {
    lacks: () => undefined,
    async open(): Promise<OpenStore<PgTx>> {
      const { sql, observer } = free.pop() ?? (await newDatabase(driver, options))
      const store = postgresJs(sql, { answerTimeoutMs: 60_000 })
      const observed = await openOn(observer, async () => {
        await store.jobs.renew([])
        if ((await observer.query(OPEN)).rowCount !== 0) return await sql.end({ timeout: 0 })
        await observer.query('delete from business')
        await empty(observer)
        free.push({ sql, observer })
      })
      const own = await openOn(poolOf(sql) as pg.Pool, async () => {})
      return {
        ...observed,
        store: store as never,
        async write(tx, name) {
          if (typeof tx === 'function') await (tx as Sql)`insert into business (name) values (${name})`
          else await own.write(tx, name)
        },
        transaction: (work) => own.transaction(work),
        idleHandle: () => own.idleHandle(),
      }
    },
  }
}

async function newDatabase(driver: Driver, options: Options): Promise<Database> {
  const { url } = await migratedDatabase()
  const observer = new pg.Pool({ max: 2, connectionString: url, allowExitOnIdle: true })
  await observer.query('create table business (name text not null)')
  return { sql: driver(url, { max: 12, ...options }), observer }
}
