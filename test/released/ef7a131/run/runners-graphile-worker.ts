/** An invoice is made once, although two jobs ask for it. */
import { createOnce } from 'effectively-once'
import { type TaskJob, task } from 'effectively-once/graphile-worker'
import { postgres } from 'effectively-once/postgres'
import { Logger, run } from 'graphile-worker'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists invoices (order_id text)')

// #region wrap
const invoice = task(
  once,
  {
    scope: 'invoice',
    key: ({ payload }: TaskJob<{ orderId: string }>) => payload.orderId,
    onPoison: (job, error) => console.error('not tried again:', job.helpers.job.id, error.message),
  },
  async ({ tx }, { payload }) => {
    await tx.query('insert into invoices values ($1)', [payload.orderId])
  },
)
// #endregion
const runner = await run({
  connectionString: process.env.DATABASE_URL ?? '',
  taskList: { invoice: (payload, helpers) => invoice(payload as { orderId: string }, helpers) },
  noHandleSignals: true,
  logger: new Logger(() => () => {}), // silent, for this example
})
await runner.addJob('invoice', { orderId: 'o-1' })
await runner.addJob('invoice', { orderId: 'o-1' })

const left = 'select from graphile_worker.jobs'
while ((await pool.query(left)).rowCount !== 0) {
  await new Promise((resolve) => setTimeout(resolve, 50))
}
console.log((await pool.query('select * from invoices')).rows)
await runner.stop()
await pool.end()

// Output:
// [ { order_id: 'o-1' } ]
