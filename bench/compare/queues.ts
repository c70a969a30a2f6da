/**
 * Queues: the same insert behind jobs, listeners, Graphile Worker and pg-boss.
 *
 * Our handlers insert in a transaction that also stores the item's record. The handlers of the peers insert on the
 * pool, which is their usual and cheapest way. The variants `-transactional` and `-keys` make our promise instead.
 *
 * @module
 */

import { randomUUID } from 'node:crypto'
import { Logger, run, runMigrations, type Task } from 'graphile-worker'
import type pg from 'pg'
import { type Db, type Job, PgBoss } from 'pg-boss'
import { core, stores } from '../subject.ts'

export type Item = { readonly customer: string }

/** Inserts one order for each customer, in one statement. */
export type Write = (
  client: { query(statement: pg.QueryConfig): Promise<unknown> },
  customers: readonly string[],
) => Promise<void>

export interface Queue {
  /** A query for the items whose end the queue has not stored. */
  readonly unfinished: string
  fill(items: readonly Item[]): Promise<unknown>
  /** Starts the workers, and returns the function that stops them. */
  start(): Promise<() => Promise<unknown>>
}

export type QueueName =
  | 'jobs'
  | 'job-batches'
  | 'job-batches-bulk'
  | 'listeners'
  | 'batches'
  | 'graphile'
  | 'graphile-batching'
  | 'pg-boss'
  | 'pg-boss-bulk'
  | 'graphile-keys'
  | 'pg-boss-transactional'
  | 'pg-boss-transactional-50'
  | 'pg-boss-transactional-bulk'

const CONCURRENCY = 10
const EVENTS_PER_TRANSACTION = 500
/** The settings of the figures in https://worker.graphile.org/docs/performance. */
export const GRAPHILE_BATCHING = { localQueue: { size: 500 }, completeJobBatchDelay: 0, failJobBatchDelay: 0 }
/** By default a worker of pg-boss takes one job every two seconds. 6,000 jobs are three such batches for each worker. */
const BOSS_WORK = { batchSize: 200, pollingIntervalSeconds: 0.5, burstWhenBatchFull: true }

export const QUEUES: Readonly<Record<QueueName, (pool: pg.Pool, write: Write) => Queue | Promise<Queue>>> = {
  jobs: (pool, write) => jobs(pool, write),
  'job-batches': (pool, write) => jobs(pool, write, 'each'),
  'job-batches-bulk': (pool, write) => jobs(pool, write, 'bulk'),
  listeners: (pool, write) => listeners(pool, write, 'each'),
  batches: (pool, write) => listeners(pool, write, 'bulk'),
  graphile: (pool, write) => graphile(pool, plainTask(pool, write), {}),
  'graphile-batching': (pool, write) => graphile(pool, plainTask(pool, write), GRAPHILE_BATCHING),
  'pg-boss': (pool, write) => boss(pool, write, 'each'),
  'pg-boss-bulk': (pool, write) => boss(pool, write, 'bulk'),
  'graphile-keys': async (pool, write) => graphile(pool, await keyedTask(pool, write), GRAPHILE_BATCHING),
  'pg-boss-transactional': (pool, write) => transactionalBoss(pool, write, 1),
  'pg-boss-transactional-50': (pool, write) => transactionalBoss(pool, write, 50),
  'pg-boss-transactional-bulk': (pool, write) => transactionalBoss(pool, write, 50, 'bulk'),
}

/** One insert for each item, or one for a whole batch. */
type Inserts = 'each' | 'bulk'

async function writeAll(client: Parameters<Write>[0], write: Write, items: readonly Item[], inserts: Inserts) {
  const customers = items.map(({ customer }) => customer)
  if (inserts === 'bulk') await write(client, customers)
  else for (const customer of customers) await write(client, [customer])
}

/** With `inserts`, the kind has `handleBatch`. */
function jobs(pool: pg.Pool, write: Write, inserts?: Inserts): Queue {
  const once = core.createOnce({ store: stores.postgres(pool) })
  const kind =
    inserts === undefined
      ? once.define('order', {
          handler: (op, { customer }: Item) => op.transaction('insert', ({ tx }) => write(tx, [customer])),
        })
      : once.define<Item, unknown>(`order.${inserts}`, {
          handleBatch: ({ tx, jobs: batch }) =>
            writeAll(
              tx,
              write,
              batch.map(({ payload }) => payload),
              inserts,
            ),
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

function plainTask(pool: pg.Pool, write: Write): Task {
  return (payload) => write(pool, [(payload as Item).customer])
}

/** Commits the job's id with its insert, so that a second run writes nothing. The index serves a purge of old keys. */
async function keyedTask(pool: pg.Pool, write: Write): Promise<Task> {
  await pool.query('create table job_keys (id bigint primary key, created_at timestamptz not null default now())')
  await pool.query('create index on job_keys (created_at)')
  const text = 'insert into job_keys (id) values ($1) on conflict do nothing'
  return (payload, { job, withPgClient }) =>
    withPgClient(async (client) => {
      await client.query('begin')
      const { rowCount } = await client.query({ name: 'job_key', text, values: [job.id] })
      if (rowCount === 1) await write(client, [(payload as Item).customer])
      await client.query('commit')
    })
}

export async function graphile(
  pool: pg.Pool,
  order: Task,
  worker: Partial<typeof GRAPHILE_BATCHING>,
  concurrency: number = CONCURRENCY,
): Promise<Queue> {
  const shared = { pgPool: pool, logger: new Logger(() => () => {}) }
  await runMigrations(shared)
  return {
    unfinished: 'select from graphile_worker.jobs',
    fill: (items) =>
      pool.query(
        'select count(*) from graphile_worker.add_jobs(array(select json_populate_record(null::graphile_worker.job_spec, ' +
          "json_build_object('identifier', 'order', 'payload', item)) from json_array_elements($1) as item))",
        [JSON.stringify(items)],
      ),
    async start() {
      const options = { concurrency, noHandleSignals: true, preset: { worker }, taskList: { order } }
      const runner = await run({ ...shared, ...options })
      return () => runner.stop()
    },
  }
}

async function boss(pool: pg.Pool, write: Write, inserts: Inserts): Promise<Queue> {
  const db: Db = { executeSql: (text, values) => pool.query(text, values) }
  const queue = new PgBoss({ db, schedule: false, supervise: false })
  const name = `order-${inserts}`
  return await bossQueue(queue, name, () =>
    queue.work<Item>(name, BOSS_WORK, (batch) => writeAll(pool, write, itemsOf(batch), inserts)),
  )
}

/** The inserts of a batch commit with the completion of its jobs, on a pool of pg-boss that is as large as ours. */
async function transactionalBoss(
  pool: pg.Pool,
  write: Write,
  batchSize: number,
  inserts: Inserts = 'each',
): Promise<Queue> {
  const { connectionString = '', max, idleTimeoutMillis } = pool.options
  const poolOptions = { connectionString, max, idleTimeoutMillis }
  const queue = new PgBoss({ ...poolOptions, schedule: false, supervise: false })
  const name = `order-${batchSize}-${inserts}`
  const options = { transactional: true, batchSize, pollingIntervalSeconds: 0.5 } as const
  return await bossQueue(queue, name, async () => {
    const id: string = await queue.work(name, options, async (batch: Job<Item>[], tx: Db) => {
      // `executeSql` passes its argument on to `pg`, so the insert is prepared as for the other queues.
      const query = (statement: pg.QueryConfig) => tx.executeSql(statement as unknown as string)
      await writeAll({ query }, write, itemsOf(batch), inserts)
      // Skips the rest of the polling interval. `burstWhenBatchFull` ignores batches of one.
      queue.notifyWorker(id)
    })
  })
}

export async function bossQueue(
  queue: PgBoss,
  name: string,
  startWorker: () => Promise<unknown>,
  workers: number = CONCURRENCY,
): Promise<Queue> {
  await queue.start()
  await queue.createQueue(name)
  return {
    unfinished: `select from pgboss.job where name = '${name}' and state <> 'completed'`,
    fill: (items) =>
      queue.insert(
        name,
        items.map((data) => ({ data })),
      ),
    async start() {
      await Promise.all(Array.from({ length: workers }, startWorker))
      return () => queue.offWork(name, { wait: true })
    },
  }
}

function itemsOf(batch: readonly Job<Item>[]): readonly Item[] {
  return batch.map(({ data }) => data)
}
