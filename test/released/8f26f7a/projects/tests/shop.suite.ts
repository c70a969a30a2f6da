import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { after, before, beforeEach, test } from 'node:test'
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { fakeProvider, memoryBroker, resetData } from 'effectively-once/testing'
import type pg from 'pg'
import { createApp, definePayment, invoice, tables } from './shop.ts'

// #region database
const pool = pglite<pg.Pool>(undefined, { quiet: true })
const once = createOnce({ store: postgres(pool) })

before(async () => {
  await once.migrate()
  await pool.query(tables)
})
beforeEach(async () => {
  await resetData(once)
  await pool.query('truncate orders, charges, invoices restart identity')
})
after(() => pool.end())
// #endregion

// #region route
test('an order that is sent twice is placed once', async () => {
  const server = createServer(createApp(once)).listen(0, '127.0.0.1')
  await new Promise((resolve) => server.once('listening', resolve))
  const { port } = server.address() as AddressInfo
  const send = () =>
    fetch(`http://127.0.0.1:${port}/orders`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': 'tap-1' },
      body: JSON.stringify({ cents: 4200 }),
    })

  const first = await (await send()).json()
  const second = await send()
  assert.equal(second.headers.get('idempotent-replayed'), 'true')
  assert.deepEqual(await second.json(), first)
  assert.equal((await pool.query('select from orders')).rowCount, 1)
  server.close()
})
// #endregion

// #region job
test('a card is charged once although the first response is lost', async () => {
  const provider = await fakeProvider({ keys: 'stripe-v1' })
  provider.fault({ kind: 'answerLost' })
  const payment = definePayment(once, provider.url)
  const worker = once.worker({ kinds: [payment] })
  await worker.start()
  await payment.start({ scope: 'shop', key: 'pay:7', payload: { orderId: 7, cents: 4200 } })
  await worker.drain()
  await worker.stop()

  assert.equal(provider.count('order-7'), 1)
  assert.equal((await pool.query('select from charges')).rowCount, 1)
  await provider.stop()
})
// #endregion

// #region consumer
test('an event makes one invoice', async () => {
  const broker = memoryBroker()
  broker.queue('billing', { topics: ['order.created.v1'] })
  const consumer = once.consumer({
    name: 'billing',
    source: broker.source('billing'),
    handle: invoice,
  })
  const relay = once.relay({ broker })
  await Promise.all([relay.start(), consumer.start()])
  await once.transaction({ scope: 'shop', key: 'k-1', payload: null }, ({ outbox }) =>
    outbox.add({ topic: 'order.created.v1', payload: { orderId: 7 } }),
  )
  await relay.drain()
  await consumer.drain()
  await Promise.all([relay.stop(), consumer.stop()])

  assert.equal((await pool.query('select from invoices')).rowCount, 1)
})
// #endregion
