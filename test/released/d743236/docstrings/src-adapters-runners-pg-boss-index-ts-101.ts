
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { type Job, PgBoss } from 'pg-boss'
import { workHandler } from 'effectively-once/pg-boss'
const boss = new PgBoss(connectionString)
const options = { scope: 'invoice', key: (job: Job<{ orderId: string }>) => job.data.orderId }
await boss.work('invoices', workHandler(once, boss, options, async ({ tx }, job) => {
  await tx.query('insert into invoices (order_id) values ($1)', [job.data.orderId])
}))

export {}
