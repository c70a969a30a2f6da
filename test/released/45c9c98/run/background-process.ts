/** Relay, worker and purge in one process that reports its health and stops without losing work. */
// #region parts
import { once as event } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import amqp from 'amqplib'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import { rabbitmq, topicExchange } from 'effectively-once/rabbitmq'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL, max: 10 })
const once = createOnce({ store: postgres(pool) })
await once.migrate()

const relay = once.relay({
  broker: rabbitmq(() => amqp.connect(process.env.AMQP_URL ?? 'amqp://127.0.0.1'), {
    exchange: 'events',
    topology: [topicExchange('events')],
  }),
})
const purge = once.define('purge', { handler: async () => void (await once.admin.purge()) })
const purging = once.schedule('purge', { everyMs: 300_000, kind: purge, payload: null })
const worker = once.worker({ kinds: [purge] })
await Promise.all([relay.start(), purging.start(), worker.start()])
// #endregion

// #region health
async function health(): Promise<{ isWell: boolean; [part: string]: unknown }> {
  const { state, reason, pending } = await relay.health()
  const isWell = pending !== undefined && (pending.oldestMs ?? 0) < 60_000 // events leave in time
  return { isWell, state, reason, pending, worker: worker.health().state }
}
const server = createServer((_request, response) => {
  void health().then((report) => {
    response.writeHead(report.isWell ? 200 : 503, { 'content-type': 'application/json' })
    response.end(JSON.stringify(report))
  })
})
server.listen(Number(process.env.PORT ?? 0), '127.0.0.1')
// #endregion

// #region stop
async function stop(): Promise<void> {
  server.close()
  await Promise.all([relay.stop(), purging.stop(), worker.stop()])
  await once.stop() // ends `once.run` and routes of mode `run`
  await pool.end() // last: the others hand their leases back
  console.log('stopped')
}
process.once('SIGTERM', () => void stop())
// #endregion

await event(server, 'listening')
const { port } = server.address() as AddressInfo
console.log('healthy:', (await fetch(`http://127.0.0.1:${port}`)).ok)
process.kill(process.pid, 'SIGTERM') // as a supervisor does

// Output:
// healthy: true
// stopped
