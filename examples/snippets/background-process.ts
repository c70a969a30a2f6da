/** Worker, schedule and listeners in one process that reports its readiness and stops without losing work. */
import { once as event } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import pg from 'pg'

const pool = new pg.Pool({
  connectionString: process.env.DATABASE_URL,
  max: 10,
  connectionTimeoutMillis: 10_000,
})
const once = createOnce({ store: postgres(pool) })
await once.migrate()

// In place of your own jobs.
once.define('payment', { handler: async () => {} })
const mail = once.define('mail', { handler: async () => {} })
const report = once.define('report', { handler: async () => {} })

// #region parts
once.schedule('report', { cron: '0 6 * * *', kind: report, payload: null })
await once.listen({ mail: { topics: ['order.paid.v1'], job: mail } })
await once.work()
// #endregion

// #region ready
const server = createServer((_request, response) => {
  void once.health().then(({ ready }) => response.writeHead(ready ? 200 : 503).end())
})
// #endregion
server.listen(Number(process.env.PORT ?? 0), '127.0.0.1')

// #region alert
async function needsAttention() {
  const { standstills, findings = [], unread } = await once.admin.standstills()
  return standstills.length + findings.length + unread.length > 0
}
// #endregion

// #region stop
async function stop() {
  // Together, because a streamed response keeps the server open until once.close() ends it.
  await Promise.all([new Promise((resolve) => server.close(resolve)), once.close()])
  await pool.end() // last: the parts need it to release their leases
  console.log('stopped')
}
process.once('SIGTERM', () => void stop())
// #endregion

await event(server, 'listening')
const { port } = server.address() as AddressInfo
console.log('ready:', (await fetch(`http://127.0.0.1:${port}`)).ok)
console.log('needs attention:', await needsAttention())
process.kill(process.pid, 'SIGTERM') // as a supervisor does

// Output:
// ready: true
// needs attention: false
// stopped
