
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { type Job, Worker } from 'bullmq'
import { processor } from 'effectively-once/bullmq'
const connection = { host: '127.0.0.1' }
const options = { scope: 'invoice', key: (job: Job<{ orderId: string }>) => job.data.orderId }
new Worker('invoices', processor(once, options, async ({ tx }, job) => {
  await tx.query('insert into invoices (order_id) values ($1)', [job.data.orderId])
}), { connection })

export {}
