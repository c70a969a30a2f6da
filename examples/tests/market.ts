/** A marketplace: a route takes an order, a job charges the buyer and pays the sellers after the shipment, and a listener counts the sales. */
import { type CallContext, createOnce, rejected } from 'effectively-once'
import { idempotency, webhook } from 'effectively-once/express'
import { postgres } from 'effectively-once/postgres'
import { standardWebhooks } from 'effectively-once/webhooks'
import express from 'express'
import type pg from 'pg'

type Order = { buyer: number; item: string }

const WEEK = { timeoutMs: { weeks: 1 } }

export const hooks = standardWebhooks({ secrets: `whsec_${btoa('the secret of this example')}` })
export const tables = `create table stock (item text primary key, count int); insert into stock values ('lamp', 1);
  create table sales (buyer int)`

export async function openMarket(pool: pg.Pool, providerUrl: string) {
  const once = createOnce({ store: postgres(pool) })

  const money = (path: string, direction: 'in' | 'out' | 'refund', request: object) =>
    ({
      request,
      facts: { amount: 3000, currency: 'EUR', direction },
      delivery: 'keyed',
      async call(body: object, { idempotencyKey, signal }: CallContext) {
        const init = { method: 'POST', headers: { 'idempotency-key': idempotencyKey }, signal }
        const response = await fetch(providerUrl + path, { ...init, body: JSON.stringify(body) })
        return (response.ok ? await response.json() : response) as { id: string; status: string }
      },
    }) as const

  const refund = once.defineRefund('refund', {
    handler: (op, { id }) => op.effect('refund', money('/refunds', 'refund', { charge: id })),
  })
  const payout = once.define('payout', {
    key: ({ buyer }: Order) => buyer,
    whenRefused: 'park',
    handler: (op, order) => op.effect('transfer', money('/transfers', 'out', order)),
  })

  const fulfil = once.define('order', {
    key: ({ buyer }: Order) => buyer,
    async handler(op, order) {
      const change = async (tx: pg.PoolClient, by: number) => {
        const sql = 'update stock set count = count + $2 where item = $1 and count + $2 >= 0'
        return (await tx.query(sql, [order.item, by])).rowCount === 1
      }
      const isHeld = await op.transaction('hold', ({ tx }) => change(tx, -1), {
        undo: ({ tx }, wasHeld) => wasHeld && change(tx, 1),
      })
      if (!isHeld) return rejected('SOLD_OUT')
      const charge = await op.effect('charge', { ...money('/charges', 'in', order), undo: refund })
      if (charge.status === 'processing') {
        const settled = await op.waitFor('settled', WEEK)
        if (settled.timedOut || settled.value !== 'succeeded') return rejected('UNPAID')
      }
      if ((await op.waitFor('shipped', WEEK)).timedOut) return rejected('NOT_SHIPPED')
      return await op.transaction('sell', async ({ outbox }) => {
        await payout.add(order)
        await outbox.add({ topic: 'sold', payload: order })
      })
    },
  })

  await once.listen({
    sales: {
      topics: ['sold'],
      handle: ({ tx, message }) => tx.query('insert into sales values ($1)', [(message.body as Order).buyer]),
    },
  })

  const web = express()
  const signal =
    (name: string) =>
    async ({ payload }: { payload: { data?: unknown } }) => {
      const { buyer, status = null } = payload.data as { buyer: number; status?: string }
      await fulfil.signal(buyer, name, status)
    }
  web.post('/hooks', webhook(once, { from: hooks }, { shipped: signal('shipped'), settled: signal('settled') }))
  web.post('/orders', express.json(), idempotency(once, { scope: customerOf }), async (req, res) => {
    res.status(202).json(await fulfil.add(req.body as Order))
  })

  return { once, web }
}

/** In place of your authentication: the id of the signed-in customer. */
function customerOf(_request: unknown) {
  return 'customer-1'
}
