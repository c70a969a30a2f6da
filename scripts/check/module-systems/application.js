/**
 * An application that uses every feature that depends on the module system: state that several entry points share,
 * files that are loaded at the first use, and errors that are recognised by class. `scripts/check/module-systems.ts`
 * runs it with each tool.
 */
import { createServer } from 'node:http'
import { createOnce, currentOutbox, isOnceError, rejected } from 'effectively-once'
import { idempotency } from 'effectively-once/node'
import { guardedPool, postgres } from 'effectively-once/postgres'
import pg from 'pg'

/** @throws {Error} Some part had a wrong result; the message names it. */
export async function application() {
  const pool = guardedPool(new pg.Pool({ connectionString: process.env.DATABASE_URL }))
  const once = createOnce({ store: postgres(pool, { schema: process.env.SCHEMA }) })
  await once.migrate()
  await once.check()

  const order = { scope: 'orders', key: 'order-1', payload: { amount: 42 } }
  const place = ({ outbox }) => outbox.add({ topic: 'order.created.v1', payload: order.payload })
  const first = await once.transaction(order, place)
  const retry = await once.transaction(order, place)
  const reused = await once.transaction({ ...order, payload: { amount: 43 } }, place).catch((error) => error)
  const refused = await once.transaction({ ...order, key: 'order-2' }, () => rejected('no credit'))

  const published = new Set()
  const relay = once.relay({ broker: brokerFor(published) })
  await relay.start()
  await relay.drain()
  await relay.stop()

  const handled = new Set()
  const report = once.define('report', { handler: (_op, payload) => void handled.add(payload) })
  const schedule = once.schedule('reports', { everyMs: 1_000, kind: report, payload: 'by schedule' })
  const worker = once.worker({ kinds: [report], pollMs: 50 })
  await Promise.all([schedule.start(), worker.start()])
  await report.start({ scope: 'reports', key: 'report-1', payload: 'by hand' })
  while (handled.size < 2) await new Promise((resolve) => setTimeout(resolve, 20))
  await Promise.all([schedule.stop(), worker.stop()])

  const transactionOf = async (client) => (await client.query('select pg_current_xact_id()::text as id')).rows[0].id
  const joined = await once.transaction({ ...order, key: 'order-3' }, async ({ tx }) => {
    return (await transactionOf(tx)) === (await transactionOf(pool))
  })

  const heard = []
  const listeners = await once.listen({
    log: { topics: ['posted'], handle: ({ message }) => heard.push(message.body) },
  })
  const route = idempotency(once, { scope: () => 'shop', operation: 'POST /orders' }, async (_request, response) => {
    await currentOutbox().add({ topic: 'posted', payload: 'by route' })
    response.writeHead(201).end()
  })
  const answers = await postTwice(route)
  await listeners.drain()
  await listeners.stop()
  await pool.end()

  const parts = {
    replay: !first.replayed && retry.replayed,
    'key with another payload': isOnceError(reused, 'IDEMPOTENCY_KEY_REUSED'),
    rejection: refused.state === 'rejected',
    relay: published.has('order.created.v1'),
    'worker and schedule': handled.has('by hand') && handled.has('by schedule'),
    'guarded pool': joined.value,
    listener: heard.join() === 'by route',
    route: answers.join() === '201 null,201 true',
  }
  const wrong = Object.keys(parts).filter((name) => !parts[name])
  if (wrong.length > 0) throw new Error(`wrong: ${wrong.join(', ')}`)
  console.log('the application works')
}

function brokerFor(published) {
  const publisher = {
    state: { kind: 'open' },
    publish(message, settled) {
      published.add(message.topic)
      setImmediate(() => settled({ kind: 'confirmed' }))
    },
    ready: async () => {},
    close: async () => {},
  }
  return { name: 'collecting', openPublisher: () => publisher }
}

async function postTwice(route) {
  const server = createServer(route)
  await new Promise((resolve) => server.listen(0, '127.0.0.1', resolve))
  const address = `http://127.0.0.1:${server.address().port}/orders`
  const answers = []
  for (let sent = 0; sent < 2; sent += 1) {
    const answer = await fetch(address, { method: 'POST', headers: { 'idempotency-key': 'k-1' }, body: '' })
    answers.push(`${answer.status} ${answer.headers.get('idempotent-replayed')}`)
  }
  server.closeAllConnections()
  server.close()
  return answers
}
