/** The report of a month is made once, although two jobs ask for it. */
import { createOnce } from 'effectively-once'
import { workHandler } from 'effectively-once/pg-boss'
import { postgres } from 'effectively-once/postgres'
import pg from 'pg'
import * as pgBoss from 'pg-boss'

// For pg-boss 10 to 12. With 12 alone, write: import { PgBoss } from 'pg-boss'
const PgBoss = pgBoss.PgBoss ?? Reflect.get(pgBoss, 'default')

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists reports (month text)')

const boss = new PgBoss({ connectionString: process.env.DATABASE_URL })
await boss.start()
await boss.createQueue('reports')

// #region wrap
const report = workHandler(
  once,
  boss,
  { scope: 'report', key: (job) => job.data.month },
  async ({ tx }, job) => {
    await tx.query('insert into reports values ($1)', [job.data.month])
  },
)
// #endregion
const ids = [
  await boss.send('reports', { month: '2026-11' }),
  await boss.send('reports', { month: '2026-11' }),
]
// #region wrap
await boss.work('reports', { pollingIntervalSeconds: 0.5 }, report)
// #endregion

for (const id of ids) {
  while ((await boss.getJobById('reports', id))?.state !== 'completed') {
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
}
console.log((await pool.query('select * from reports')).rows)
await boss.stop({ graceful: false })
await pool.end()

// Output:
// [ { month: '2026-11' } ]
