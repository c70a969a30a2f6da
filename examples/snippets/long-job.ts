import { once as happens } from 'node:events'
import type { AddressInfo } from 'node:net'
import { createOnce } from 'effectively-once'
import { createOperation } from 'effectively-once/client'
import { idempotency, onceOf, operationStatus } from 'effectively-once/express'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import express from 'express'

const pool = pglite()
const once = createOnce({ store: postgres(pool) })
await once.migrate()

const scope = () => 7 // yours: (req) => req.user.id
const app = express().use(express.json())

const report = once.define('report', {
  handler: (_op, { month }: { month: string }) => ({ month, rows: 3 }),
})
const worker = await once.work()

// #region accept
app.post('/reports', idempotency(once, { scope, statusPath: '/operations' }), async (req, res) => {
  const job = await onceOf(once, req).accept(report, { month: String(req.body.month) })
  res.status(202).location(job.location).json(job)
})
app.get('/operations/:ref', operationStatus(once, { scope }))
// #endregion

const server = app.listen(0, '127.0.0.1')
await happens(server, 'listening')
const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}/reports`

// The client asks at the address until the job is done.
const result = await createOperation({ url, body: { month: '2026-11' } })()
if (result.state === 'completed') console.log(await result.response.text())
server.close()
await worker.stop()
await pool.end()

// Output:
// {"month":"2026-11","rows":3}
