import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pglite } from 'effectively-once/pglite'
import { openShop, TABLES } from './shop.js'

test('an order that is sent twice is placed once, and gets one mail', async (t) => {
  const mails = []
  const pool = pglite(undefined, { quiet: true })
  const { once, app } = openShop(pool, async (order, { idempotencyKey }) => {
    mails.push(order)
    return { id: idempotencyKey }
  })
  await once.migrate()
  await pool.query(TABLES)
  const worker = await once.work()
  const server = app.listen(0, '127.0.0.1')
  await new Promise((resolve) => server.once('listening', resolve))
  t.after(async () => {
    server.close()
    await once.close()
    await pool.end()
  })
  const send = (cents) =>
    fetch(`http://127.0.0.1:${server.address().port}/orders`, {
      method: 'POST',
      headers: { 'content-type': 'application/json', 'idempotency-key': 'tap-1' },
      body: JSON.stringify({ cents }),
    })

  const order = await (await send(4200)).json()
  assert.deepEqual(await (await send(4200)).json(), order)
  assert.equal((await send(9900)).status, 422)
  await worker.drain()
  assert.deepEqual((await pool.query('select * from orders')).rows, [order])
  assert.deepEqual(mails, [order])
})
