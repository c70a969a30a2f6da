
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
const once = createOnce({ store: postgres(pool), outbox: { readBy: 'debezium', slot: 'outbox' } })
}

export {}
