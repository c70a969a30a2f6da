import assert from 'node:assert/strict'
import { test } from 'node:test'
import { pglite } from 'effectively-once/pglite'
import { billByListener, openShop, TABLES } from './shop.js'

test('an order that is placed twice while billing is down gets one invoice', async (t) => {
  const pool = pglite(undefined, { quiet: true })
  const { once, placeOrder } = openShop(pool)
  t.after(() => once.close().then(() => pool.end()))
  await once.migrate()
  await pool.query(TABLES)

  const { value: order } = await placeOrder('tap-1', 4200)
  await placeOrder('tap-1', 4200)
  const billing = await billByListener(once)
  await billing.drain()
  assert.deepEqual((await pool.query('select * from invoices')).rows, [
    { order_id: order.id, cents: 4200 },
  ])
})
