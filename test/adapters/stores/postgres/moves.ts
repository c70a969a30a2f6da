/** A database with an application's role, for the tests of moves and copies. */
import { randomBytes } from 'node:crypto'
import pg from 'pg'
import { onTestFinished } from 'vitest'
import { type PostgresOptions, postgres } from '../../../../src/adapters/stores/postgres/index.ts'
import { createOnce, type LiveOnce, type Relay } from '../../../../src/index.ts'
import { type MemoryBroker, memoryBroker } from '../../../../tools/memory/broker/index.ts'
import { BECOME_COPY, migratedDatabase } from '../../../support/database.ts'

export const ACT = { actor: 'ann', reason: 'moved' }

export function eachOf(kind: 'r' | 'S', statement: string): string {
  return `do $$ declare name text; begin
    for name in select oid::regclass from pg_class where relnamespace = 'effectively_once'::regnamespace and relkind = '${kind}' loop
      execute format($f$${statement}$f$, name);
    end loop; end $$`
}

/** The state after a move by logical replication. */
export const MOVE: string = `${eachOf('S', 'alter sequence %s restart')}; ${BECOME_COPY}`

interface Application {
  readonly root: pg.Pool
  /** The pool, the name and the connection string of the application's role. */
  readonly pool: pg.Pool
  readonly role: string
  readonly url: string
  readonly once: LiveOnce<pg.PoolClient>
  readonly onceOf: (options?: PostgresOptions) => LiveOnce<pg.PoolClient>
}

export async function application(): Promise<Application> {
  const database = await migratedDatabase()
  const root = new pg.Pool({ connectionString: database.url, max: 2 })
  const role = `app_${randomBytes(6).toString('hex')}`
  await root.query(`create role ${role} login password 'secret';
    grant usage on schema effectively_once to ${role};
    grant select, insert, update, delete on all tables in schema effectively_once to ${role};
    grant usage on all sequences in schema effectively_once to ${role}`)
  const url = new URL(database.url)
  url.username = role
  url.password = 'secret'
  const pool = new pg.Pool({ connectionString: url.href })
  onTestFinished(async () => {
    await pool.end()
    await root.query(`reassign owned by ${role} to current_user; drop owned by ${role}; drop role ${role}`)
    await root.end()
    await database.drop()
  })
  const onceOf = (options?: PostgresOptions) => createOnce({ store: postgres(pool, options), quiet: true })
  return { root, pool, role, url: url.href, onceOf, once: onceOf() }
}

export async function add(once: LiveOnce<pg.PoolClient>, ...numbers: number[]): Promise<void> {
  await once.transaction({ scope: 's', key: `k-${numbers[0]}`, payload: null }, async ({ outbox }) => {
    for (const n of numbers) await outbox.add({ topic: 't', orderingKey: 'account-7', payload: n })
  })
}

/** A relay that is not started, and the payloads that it has published. */
export async function relayOf(
  once: LiveOnce<pg.PoolClient>,
): Promise<{ relay: Relay; sent: number[]; broker: MemoryBroker }> {
  const broker = memoryBroker()
  broker.queue('q', { topics: ['t'] })
  const sent: number[] = []
  await broker
    .source('q')
    .subscribe(
      { prefetch: 1_000, onDelivery: ({ body }) => void sent.push(Number(Buffer.from(body).toString())) },
      new AbortController().signal,
    )
  const relay = once.relay({ broker, pollMs: 20 })
  onTestFinished(() => relay.stop())
  return { relay, sent, broker }
}
