/** A small application, as its tests see it: a route, a job and the handler of a consumer. */
import type { LiveOnce } from 'effectively-once'
import { idempotency, onceOf } from 'effectively-once/express'
import express from 'express'
import type pg from 'pg'

export const tables = `
  create table if not exists orders (id serial primary key, cents int);
  create table if not exists charges (order_id int primary key, charge text);
  create table if not exists invoices (order_id int primary key)`

export function createApp(once: LiveOnce<pg.PoolClient>): express.Express {
  const app = express()
  const guard = idempotency(once, { scope: customerOf })
  app.post('/orders', express.json(), guard, async (req, res) => {
    const { tx } = onceOf(once, req)
    const { cents } = req.body as { cents: number }
    const insert = 'insert into orders (cents) values ($1) returning id'
    res.status(201).json((await tx.query<{ id: number }>(insert, [cents])).rows[0])
  })
  return app
}

export function definePayment(once: LiveOnce<pg.PoolClient>, providerUrl: string) {
  return once.define('order.pay', {
    key: ({ orderId }: { orderId: number; cents: number }) => orderId,
    handler: async (op, { orderId, cents }) => {
      const charge = await op.effect('charge', {
        request: { reference: `order-${orderId}`, amount: cents },
        facts: { reference: `order-${orderId}`, amount: cents, currency: 'EUR', direction: 'in' },
        call: async (request, { idempotencyKey, signal }) => {
          const response = await fetch(`${providerUrl}/charges`, {
            method: 'POST',
            headers: { 'content-type': 'application/json', 'idempotency-key': idempotencyKey },
            body: JSON.stringify(request),
            signal,
          })
          if (response.ok) return (await response.json()) as { id: string }
          throw Object.assign(new Error('refused'), { status: response.status })
        },
        delivery: 'keyed',
        provider: 'stripeV1',
      })
      await op.transaction('book', async ({ tx }) => {
        await tx.query('insert into charges values ($1, $2)', [orderId, charge.id])
      })
    },
  })
}

export async function invoice({ tx, message }: { tx: pg.PoolClient; message: { body: unknown } }) {
  const { orderId } = message.body as { orderId: number }
  await tx.query('insert into invoices values ($1)', [orderId])
}

/** In place of your authentication: the id of the signed-in customer. */
function customerOf(_request: unknown) {
  return 'customer-1'
}
