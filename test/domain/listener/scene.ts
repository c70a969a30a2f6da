/** One database for a test file, and replicas of an application on it. */
import { randomUUID } from 'node:crypto'
import pg from 'pg'
import { afterAll, afterEach } from 'vitest'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import type { HandlerOf } from '../../../src/domain/inbox/options.ts'
import { createOnce, type LiveMessageContext, type LiveOnce, type Message, type Warning } from '../../../src/index.ts'
import { migratedDatabase } from '../../support/database.ts'
import { empty } from '../../support/tables.ts'

type Shop = LiveOnce<pg.PoolClient>

export interface Scene {
  readonly pool: pg.Pool
  readonly once: Shop
  readonly warnings: Warning[]
  /** Starts listeners as a new replica would. They are stopped after the test. */
  readonly listen: Shop['listen']
  /** Commits one message for each number, with that number as its payload. */
  readonly add: (topic: string, numbers: readonly number[], more?: Partial<Message>) => Promise<unknown>
  /** The numbers that `writes(listener)` has committed, in order. */
  readonly seen: (listener: string) => Promise<number[]>
}

export const writes =
  (listener: string): HandlerOf<LiveMessageContext<pg.PoolClient>> =>
  ({ tx, message }) =>
    tx.query('insert into seen (listener, number) values ($1, $2)', [listener, message.body])

export async function scene(): Promise<Scene> {
  const database = await migratedDatabase()
  const pool = guardedPool(new pg.Pool({ connectionString: database.url, max: 20 }))
  await pool.query('create table seen (seq serial, listener text, number int)')
  const store = postgres(pool)
  const warnings: Warning[] = []
  const replica = () => createOnce({ store, onEvent: (warning) => warnings.push(warning) })
  const once = replica()
  const running: { stop(): Promise<void> }[] = []
  afterEach(async () => {
    await Promise.all(running.splice(0).map((one) => one.stop()))
    await empty(pool)
    await pool.query('delete from seen')
    warnings.length = 0
  })
  afterAll(async () => {
    await pool.end()
    await database.drop()
  })
  return {
    pool,
    once,
    warnings,
    async listen(listeners, options) {
      const relay = { pollMs: 20, backoff: { minMs: 10, maxMs: 20 } }
      const started = await replica().listen(listeners, { relay, ...options })
      running.push(started)
      return started
    },
    add: (topic, numbers, more) =>
      once.transaction({ scope: 'shop', key: randomUUID(), payload: null }, ({ outbox }) =>
        outbox.add(numbers.map((payload) => ({ topic, payload, ...more }))),
      ),
    async seen(listener) {
      const { rows } = await pool.query('select number from seen where listener = $1 order by seq', [listener])
      return rows.map(({ number }) => number)
    },
  }
}
