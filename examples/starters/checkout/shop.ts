/** A shop that holds a seat while its customer pays. Each payment ends with a seat or a refund. */
import { createOnce, type Duration, rejected, unpaid } from 'effectively-once'
import { idempotency, onceOf, webhook } from 'effectively-once/hono'
import { postgres } from 'effectively-once/postgres'
import { type StripeThinEvent, stripe } from 'effectively-once/webhooks'
import { Hono } from 'hono'
import type pg from 'pg'
import { defineNotice, type Merchant } from './merchant.ts'
import * as orders from './orders.ts'
import type { Payments } from './payments.ts'

export interface Settings {
  readonly pool: pg.Pool
  readonly payments: Payments
  readonly webhookSecret: string
  readonly merchant: Merchant
  /** The drills shorten these two. */
  readonly holdMs?: number | Duration
  readonly leaseMs?: number
}

export async function openShop(settings: Settings) {
  const { pool, payments, webhookSecret, merchant, holdMs = { minutes: 15 }, leaseMs } = settings
  // errorDetails stores and logs the text of your errors, which may quote personal data.
  const once = createOnce({ store: postgres(pool), errorDetails: true })
  await once.migrate()
  await pool.query(orders.TABLE)
  const notice = defineNotice(once, merchant, leaseMs)

  // #region limits
  const limits = {
    checkout: { limit: { perSecond: 15 }, headStartMs: { minutes: 10 }, leaseMs },
    refund: { limit: { perSecond: 3 }, leaseMs },
  }
  // #endregion

  // #region refund
  const refund = once.defineRefund('payment.refund', {
    ...limits.refund,
    async handler(op, { id }) {
      for (let look = 1; ; look++) {
        const { status, amount } = await op.effect(`close-${look}`, payments.close(id))
        if (status === 'canceled') return unpaid()
        if (status === 'succeeded') return await op.effect('refund', payments.refund(id, amount))
        // A payment that is `processing` can be neither cancelled nor refunded.
        await op.sleep(`rest-${look}`, { seconds: Math.min(2 ** look, 6 * 3600) })
      }
    },
  })
  // #endregion

  // #region checkout
  const checkout = once.define('seat.checkout', {
    ...limits.checkout,
    key: ({ order }: { order: string; seat: string; cents: number }) => order,
    whenUnused: { paid: refund },
    async handler(op, { order, seat, cents }) {
      const isHeld = await op.transaction('hold', ({ tx }) => orders.hold(tx, order, seat), {
        undo: ({ tx }, wasHeld) => wasHeld && orders.mark(tx, order, 'released'),
      })
      if (!isHeld) return rejected({ code: 'SOLD_OUT' })

      const payment = await op.effect('open', { ...payments.open(order, cents), undo: refund })
      await op.transaction('offer', ({ tx }) => orders.offer(tx, order, payment.id))
      const paid = await op.waitFor('paid', { timeoutMs: holdMs })
      if (paid.timedOut) return rejected({ code: 'UNPAID' })

      const sell = async ({ tx }: { tx: orders.Tx }) => {
        await orders.mark(tx, order, 'sold')
        await notice.add({ type: 'order.sold', order })
      }
      await op.transaction('sell', sell, { undo: () => notice.add({ type: 'order.cancelled', order }) })
      return { seat }
    },
  })
  // #endregion

  // #region webhook
  async function onPaid(id: string, order: string | undefined) {
    if (order) await checkout.deliver(order, 'paid', id) // without an order, it pays for something else
  }
  const relatedId = (event: unknown) => String((event as StripeThinEvent).related_object?.id)
  // Both styles may report one payment, and `deliver` drops the repeat. So the event's own id is enough.
  const from = stripe({ secrets: webhookSecret, id: ({ payload }) => payload.id })
  const hooks = webhook(
    once,
    { from },
    {
      'payment_intent.succeeded': ({ payload: { data } }) => onPaid(data.object.id, data.object.metadata.seat_order),
      'v1.payment_intent.succeeded': async ({ payload }) => {
        const id = relatedId(payload)
        await onPaid(id, await payments.orderOf(id))
      },
      'refund.failed': ({ payload: { data } }) => refund.failed({ id: data.object.payment_intent }, data.object.id),
      'v1.refund.failed': async ({ payload }) => {
        const id = relatedId(payload)
        await refund.failed({ id: await payments.paymentOf(id) }, id)
      },
    },
  )
  // #endregion

  const app = new Hono()
  // #region routes
  app.all('/hooks/stripe', hooks)
  app.post('/seats/:seat/orders', idempotency(once, { scope: customerOf }), async (c) => {
    const order = onceOf(once, c).downstreamKey('order')
    await checkout.add({ order, seat: c.req.param('seat'), cents: 4200 })
    return c.json({ order }, 201)
  })
  app.delete('/orders/:id', async (c) => c.json(await checkout.cancel(c.req.param('id'))))
  // #endregion
  app.get('/orders/:id', async (c) => {
    const { rows } = await pool.query('select state, payment from orders where id = $1', [c.req.param('id')])
    // An order that is cancelled before its first step never gets a row.
    const job = rows.length > 0 ? undefined : await once.admin.show({ scope: checkout.name, key: c.req.param('id') })
    const { state = job?.state === 'rejected' ? 'released' : 'pending', payment } = rows[0] ?? {}
    const wantsSecret = state === 'held' && payment && c.req.query('secret') !== undefined
    return c.json({ state, clientSecret: wantsSecret ? await payments.secretOf(payment) : null })
  })

  // For a worker with a list of its own.
  const kinds = [checkout, refund, notice, hooks.parked]
  return { once, app, kinds, from, checkout, refund, notice }
}

/** In place of your authentication: the id of the signed-in customer. */
function customerOf(_request: unknown) {
  return 'customer-1'
}
