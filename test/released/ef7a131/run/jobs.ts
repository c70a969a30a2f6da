/** A monthly report is made in the background, once, even if processes crash. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()
await pool.query('create table if not exists reports (id text primary key, rows int)')

// #region start
const report = once.define('report.make', {
  key: ({ month }: { month: string; rows: number }) => month,
  handler: (op, { month, rows }) =>
    op.transaction('write', async ({ tx }) => {
      await tx.query('insert into reports (id, rows) values ($1, $2)', [month, rows])
      return { rows }
    }),
})
const worker = await once.work()

console.log(await report.add({ month: '2026-11', rows: 3 })) // started
console.log(await report.add({ month: '2026-11', rows: 3 })) // exists
// #endregion
await worker.drain()
console.log((await pool.query('select * from reports')).rows)

const client = await pool.connect()
// #region startIn
await client.query('begin')
await client.query(`insert into reports (id, rows) values ('2026-12-draft', 0)`)
await report.startIn(client, report.job({ month: '2026-12', rows: 5 }))
await client.query('commit') // from here on the job exists
// #endregion
client.release()

// #region run
const december = report.job({ month: '2026-12', rows: 5 })
const outcome = await report.run(december, { whenInProgress: 'wait' })
console.log(outcome.state, outcome.value)
// #endregion

await worker.stop()
await pool.end()

// Output:
// started
// exists
// [ { id: '2026-11', rows: 3 } ]
// succeeded { rows: 5 }
