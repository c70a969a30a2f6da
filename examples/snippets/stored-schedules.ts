/** Each customer chooses when their report is sent. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()

// #region stored
const report = once.define('report.send', {
  scope: ({ team }: { team: string }) => team,
  handler(op, { team }) {
    const tick = new Date(op.key.slice(op.key.lastIndexOf('@') + 1))
    console.log(`report of ${team} up to ${tick.toISOString()}`)
  },
})
await once.work()

await report.schedule('weekly', {
  cron: '0 9 * * mon',
  timeZone: 'America/New_York',
  payload: { team: 'acme' },
})
const { schedules } = await report.schedules({ tenant: 'acme' })
await report.unschedule({ tenant: 'acme', key: 'weekly' })
// #endregion

console.log(schedules.map(({ key, cron }) => `${key}: ${cron}`).join())
await once.close()
await pool.end()

// Output:
// weekly: 0 9 * * mon
