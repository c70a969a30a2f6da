/**
 * Queues: the same insert behind jobs, listeners, Graphile Worker and pg-boss.
 *
 * Our handlers insert in a transaction that also stores the item's record. The handlers of the peers insert on the
 * pool, which is their usual and cheapest way.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { setTimeout as sleep } from 'node:timers/promises'
import { Logger, run, runMigrations } from 'graphile-worker'
import type pg from 'pg'
import PgBoss from 'pg-boss'
import { core, stores } from '../subject.ts'

type Item = { readonly customer: string }

/** Inserts one order for each customer, in one statement. */
export type Write = (client: pg.Pool | pg.PoolClient, customers: readonly string[]) => Promise<void>

export interface Queue {
  /** A query for the items whose end the queue has not stored. */
  readonly unfinished: string
  fill(items: readonly Item[]): Promise<unknown>
  /** Starts the workers, and returns the function that stops them. */
  start(): Promise<() => Promise<unknown>>
}

export type QueueName = 'jobs' | 'listeners' | 'batches' | 'graphile' | 'graphile-batching' | 'pg-boss' | 'pg-boss-bulk'

const CONCURRENCY = 10
const EVENTS_PER_TRANSACTION = 500
/** The settings of the figures in https://worker.graphile.org/docs/performance. */
const GRAPHILE_BATCHING = { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 }
/** By default a worker of pg-boss takes one job every two seconds. 6,000 jobs are three such batches for each worker. */
const BOSS_WORK = { batchSize: 200, pollingIntervalSeconds: 0.5, priority: false }

export const QUEUES: Readonly<Record<QueueName, (pool: pg.Pool, write: Write) => Queue | Promise<Queue>>> = {
  jobs,
  listeners: (pool, write) => listeners(pool, write, 'each'),
  batches: (pool, write) => listeners(pool, write, 'bulk'),
  graphile: (pool, write) => graphile(pool, write, {}),
  'graphile-batching': (pool, write) => graphile(pool, write, GRAPHILE_BATCHING),
  'pg-boss': (pool, write) => boss(pool, write, 'each'),
  'pg-boss-bulk': (pool, write) => boss(pool, write, 'bulk'),
}

/** One insert for each item, or one for a whole batch. */
type Inserts = 'each' | 'bulk'

function jobs(pool: pg.Pool, write: Write): Queue {
  const once = core.createOnce({ store: stores.postgres(pool) })
  const kind = once.define('order', {
    handler: (op, { customer }: Item) => op.transaction('insert', ({ tx }) => write(tx, [customer])),
  })
  return {
    unfinished: "select from effectively_once.operation where state <> 'succeeded'",
    fill: (items) => kind.startMany(items.map((payload) => ({ scope: 'bench', key: randomUUID(), payload }))),
    async start() {
      const worker = once.worker({ kinds: [kind], concurrency: CONCURRENCY })
      await worker.start()
      return () => worker.stop()
    },
  }
}

/** The events wait in the outbox, so the time includes their way to the listener. */
function listeners(pool: pg.Pool, write: Write, inserts: Inserts): Queue {
  const once = core.createOnce({ store: stores.postgres(pool) })
  const topic = `order.${inserts}`
  const customerOf = ({ body }: { readonly body: unknown }) => (body as Item).customer
  return {
    unfinished: 'select from effectively_once.outbox union all select from effectively_once.inbox_waiting',
    async fill(items) {
      const events = items.map((payload) => ({ topic, orderingKey: randomUUID(), payload }))
      for (let at = 0; at < events.length; at += EVENTS_PER_TRANSACTION) {
        await once.transaction({ scope: 'bench', key: randomUUID(), payload: null }, async ({ outbox }) => {
          await outbox.add(events.slice(at, at + EVENTS_PER_TRANSACTION))
        })
      }
    },
    async start() {
      const topics = [topic]
      const running = await (inserts === 'each'
        ? once.listen({
            each: { topics, concurrency: CONCURRENCY, handle: ({ tx, message }) => write(tx, [customerOf(message)]) },
          })
        : once.listen({ bulk: { topics, handleBatch: ({ tx, messages }) => write(tx, messages.map(customerOf)) } }))
      return () => running.stop()
    },
  }
}

async function graphile(pool: pg.Pool, write: Write, worker: Partial<typeof GRAPHILE_BATCHING>): Promise<Queue> {
  const shared = { pgPool: pool, logger: new Logger(() => () => {}) }
  await runMigrations(shared)
  const taskList = { order: (payload: unknown) => write(pool, [(payload as Item).customer]) }
  return {
    unfinished: 'select from graphile_worker.jobs',
    fill: (items) =>
      pool.query(
        'select count(*) from graphile_worker.add_jobs(array(select json_populate_record(null::graphile_worker.job_spec, ' +
          "json_build_object('identifier', 'order', 'payload', item)) from json_array_elements($1) as item))",
        [JSON.stringify(items)],
      ),
    async start() {
      const options = { concurrency: CONCURRENCY, noHandleSignals: true, preset: { worker }, taskList }
      const runner = await run({ ...shared, ...options })
      return () => runner.stop()
    },
  }
}

async function boss(pool: pg.Pool, write: Write, inserts: Inserts): Promise<Queue> {
  const db = { executeSql: (text: string, values: unknown[]) => pool.query(text, values) }
  const queue = new PgBoss({ db, schedule: false, supervise: false })
  const name = `order-${inserts}`
  await queue.start()
  await queue.createQueue(name)
  const startWorker = async () => {
    const id: string = await queue.work<Item>(name, BOSS_WORK, async (batch) => {
      const customers = batch.map(({ data }) => data.customer)
      if (inserts === 'bulk') await write(pool, customers)
      else for (const customer of customers) await write(pool, [customer])
      // Skips the rest of the polling interval, as `burstWhenBatchFull` does in release 12.
      queue.notifyWorker(id)
    })
  }
  return {
    unfinished: `select from pgboss.job where name = '${name}' and state <> 'completed'`,
    fill: (items) => queue.insert(items.map((data) => ({ name, data }))),
    async start() {
      await Promise.all(Array.from({ length: CONCURRENCY }, startWorker))
      return async () => {
        await queue.offWork(name)
        // `offWork` does not wait for a fetch that is on its way, which could take jobs of the next round.
        while (pool.waitingCount > 0 || pool.idleCount < pool.totalCount) await sleep(1)
      }
    },
  }
}
