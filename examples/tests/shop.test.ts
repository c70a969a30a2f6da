import assert from 'node:assert/strict'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { after, before, beforeEach, test } from 'node:test'
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { ageKeys, endLeases, fakeProvider, memoryBroker, passTick, resetData } from 'effectively-once/testing'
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

const order = { scope: 'shop', key: 'tap-7', payload: { cents: 4200 } }
const placeOrder = () =>
  once.transaction(order, async ({ tx, outbox }) => {
    await tx.query('insert into orders (cents) values (4200)')
    await outbox.add({ topic: 'order.created.v1', payload: { orderId: 7 } })
  })
const count = async (table: string) => (await pool.query(`select from ${table}`)).rowCount

test('three parallel calls place one order', async () => {
  await Promise.allSettled([placeOrder(), placeOrder(), placeOrder()])
  assert.equal(await count('orders'), 1)
})

test('an event outlives a kill between its commit and its publish', async () => {
  await placeOrder() // no relay runs, as if the process had been killed here
  const listeners = await once.listen({ billing: { topics: ['order.created.v1'], handle: invoice } })
  await listeners.drain()
  await listeners.stop()
  assert.equal(await count('invoices'), 1)
})

test('a lease that ends during a call charges once', async () => {
  await using provider = await fakeProvider()
  const payment = definePayment(once, provider.url)
  const job = payment.job({ orderId: 7007, cents: 4200 })
  provider.fault({ kind: 'heldAfter' }) // it charges the card, and holds its response back
  const first = payment.run(job)
  await provider.waitFor(({ held }) => held.length === 1)

  await endLeases(once)
  provider.release()
  await assert.rejects(first, { code: 'LEASE_LOST' })
  await payment.run(job)
  assert.deepEqual([provider.count(), await count('charges')], [1, 1])
})

test('a retry after the purge places a second order', async () => {
  await placeOrder()
  await ageKeys(once, { days: 31 })
  await once.admin.purge()
  assert.equal((await placeOrder()).replayed, false)
  assert.equal(await count('orders'), 2)
})

test('each tick of a schedule starts its job', async () => {
  const handler = () => pool.query('insert into orders (cents) values (900)').then(() => {})
  const kind = once.define('subscription.renew', { handler })
  const monthly = once.schedule('renewals', { cron: '0 3 1 * *', timeZone: 'UTC', kind, payload: null })
  await using _worker = await once.work()
  await passTick(once, monthly)
  await passTick(once, monthly)
  assert.equal(await count('orders'), 2)
})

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
