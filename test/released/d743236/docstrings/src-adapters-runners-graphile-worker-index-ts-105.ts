
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { type AtomicHandler, task, type TaskJob } from 'effectively-once/graphile-worker'
declare const createInvoice: AtomicHandler<pg.PoolClient, TaskJob<{ orderId: string }>, void>
declare function report(job: unknown, poison: unknown): void
const taskList = {
  invoice: task(once, { scope: 'invoice', key: ({ payload }) => payload.orderId, onPoison: report }, createInvoice),
}

export {}
