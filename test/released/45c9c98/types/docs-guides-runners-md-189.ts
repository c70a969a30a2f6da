
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import type { Job } from 'bullmq'
import { processor } from 'effectively-once/bullmq'
declare const scope: string, key: (job: Job<{ orderId: string }>) => string
declare const call: (request: { orderId: string }) => Promise<{ id: string }>
{
processor(once, { scope, key, mode: 'run' }, async (op, job) => {
  const charge = await op.effect('charge', { request: job.data, call, delivery: 'at-most-once' })
  await op.transaction('book', async ({ tx }) => {
    await tx.query('insert into payments values ($1, $2)', [job.data.orderId, charge.id])
  })
})
}

export {}
