/** A shop on Drizzle whose service has two transactions. The header `die` names the place at which the process is killed. */
import { eq, sql as raw } from 'drizzle-orm'
import { integer, pgTable, serial, text } from 'drizzle-orm/pg-core'
import { drizzle } from 'drizzle-orm/postgres-js'
import { createOnce } from 'effectively-once'
import { idempotency } from 'effectively-once/express'
import { guardedSql, postgresJs } from 'effectively-once/postgres-js'
import express from 'express'
import postgres from 'postgres'

const sql = guardedSql(postgres(process.env.DATABASE_URL))
const db = drizzle(sql)
const once = createOnce({ store: postgresJs(sql) })
const orders = pgTable('orders', { id: serial(), reference: text() })
const lines = pgTable('lines', { orderId: integer('order_id') })
const stock = pgTable('stock', { sku: text(), sold: integer() })

const app = express().use(express.json())
app.post('/orders', idempotency(once, { scope: () => 'shop', whenInProgress: 'wait' }), async (req, res) => {
  const at = (place) => req.get('die') === place && process.kill(process.pid, 'SIGKILL')
  const [order] = await db.insert(orders).values({ reference: req.body.reference }).returning()
  at('after the order')
  await db.transaction(async (tx) => {
    await tx.insert(lines).values({ orderId: order.id })
    at('between the lines')
    await tx.transaction((inner) => inner.insert(lines).values({ orderId: order.id }))
  })
  at('after the lines')
  await db
    .update(stock)
    .set({ sold: raw`${stock.sold} + 2` })
    .where(eq(stock.sku, 'hat'))
  // The guard writes the response after its COMMIT.
  const write = req.socket.write.bind(req.socket)
  req.socket.write = (...args) => at('after the commit') || write(...args)
  res.status(201).json(order)
})
const server = app.listen(0, '127.0.0.1', () => process.send(server.address().port))
