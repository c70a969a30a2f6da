import pg from 'pg'
import { postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import type { OpenStore, StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { ADD_EVENT, BECOME_COPY, migratedDatabase } from '../database.ts'
import { advance, empty } from '../tables.ts'

export type PgTx = pg.PoolClient

/**
 * The suite's harness over a database of its own for each store that is open. A store that was closed leaves it, emptied,
 * with its connections, to the next one: a new database costs more than most cases. They go with the server.
 */
export function postgresHarness(pool: pg.PoolConfig): StoreHarness<PgTx> {
  const free: pg.Pool[] = []
  return {
    lacks: () => undefined,
    async open(): Promise<OpenStore<PgTx>> {
      const users = free.pop() ?? (await newPool(pool))
      const opened: OpenStore<PgTx> = await openOn(users, async () => {
        // This gives back the connection that the store keeps for renewals.
        await opened.store.jobs.renew([])
        // A case that fails leaves its transaction open. Waiting for it would turn that failure into a time-out.
        if (users.idleCount < users.totalCount) return void users.end()
        await users.query('delete from business')
        await empty(users)
        free.push(users)
      })
      return opened
    },
  }
}

/** The store in a migrated, empty database with the table `business`; `close` leaves it. */
export async function openOn(users: pg.Pool, close: () => Promise<void>): Promise<OpenStore<PgTx>> {
  // No case tests this limit, and a busy machine can need seconds for a statement of a thousand rows.
  const store: Store<PgTx> = postgres(users, { answerTimeoutMs: 60_000 })
  const { rows: last } = await users.query('select coalesce(max(seq), 0) as seq from effectively_once.audit')
  return {
    store,
    async write(tx, name) {
      await tx.query('insert into business (name) values ($1)', [name])
    },
    async count(name) {
      const { rows } = await users.query('select count(*)::int as n from business where name = $1', [name])
      return rows[0].n
    },
    writeStatement: (name) => ({ text: 'insert into business (name) values ($1) returning name', values: [name] }),
    async transaction(work) {
      const client = await users.connect()
      try {
        await client.query('begin')
        const result = await work(client)
        await client.query('commit')
        return result
      } catch (error) {
        await client.query('rollback')
        throw error
      } finally {
        client.release()
      }
    },
    async idleHandle() {
      const client = await users.connect()
      return { tx: client, close: async () => client.release() }
    },
    async historyIds() {
      const { rows } = await users.query(`select id from effectively_once.outbox_history order by published_at, seq`)
      return rows.map((row) => row.id)
    },
    async audited() {
      const { rows } = await users.query(
        'select act, subject, actor, reason from effectively_once.audit where seq > $1 order by seq',
        [last[0].seq],
      )
      return rows
    },
    async moveToAnotherCluster() {
      await users.query(`${BECOME_COPY}; ${ADD_EVENT}`)
    },
    advance: (ms) => advance(users, ms),
    close,
  }
}

async function newPool(pool: pg.PoolConfig): Promise<pg.Pool> {
  const { url } = await migratedDatabase()
  const users = new pg.Pool({ max: 12, ...pool, connectionString: url, allowExitOnIdle: true })
  await users.query('create table business (name text not null)')
  return users
}
