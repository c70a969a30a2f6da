/** BullMQ delivers a job at least once, and here it was even added twice: one invoice is made. */
import { type Job, Queue, QueueEvents, Worker } from 'bullmq'
import { createOnce } from 'effectively-once'
import { processor } from 'effectively-once/bullmq'
import { postgres } from 'effectively-once/postgres'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists invoices (order_id text)')

// #region wrap
const invoice = processor(
  once,
  { scope: ['acme', 'invoice'], key: (job: Job<{ orderId: string }>) => job.data.orderId },
  async ({ tx }, job) => {
    await tx.query('insert into invoices values ($1)', [job.data.orderId])
    return { invoiced: job.data.orderId }
  },
)
// #endregion

const { hostname, port } = new URL(process.env.REDIS_URL ?? 'redis://127.0.0.1:6379')
const connection = { host: hostname, port: Number(port) }
// #region wrap
const worker = new Worker('invoices', invoice, { connection, maxStalledCount: 10 })
worker.on('failed', invoice.onFailed)
const queue = new Queue('invoices', { connection, defaultJobOptions: { attempts: 5 } })
// #endregion
const events = new QueueEvents('invoices', { connection })

const first = await queue.add('invoice', { orderId: 'o-1' })
const second = await queue.add('invoice', { orderId: 'o-1' })
console.log(await first.waitUntilFinished(events))
console.log(await second.waitUntilFinished(events)) // the stored result
console.log((await pool.query('select * from invoices')).rows)
await Promise.all([worker.close(), queue.close(), events.close(), pool.end()])

// Output:
// { invoiced: 'o-1' }
// { invoiced: 'o-1' }
// [ { order_id: 'o-1' } ]
