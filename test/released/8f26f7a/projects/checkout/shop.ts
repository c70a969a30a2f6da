/** A shop that holds a seat while its customer pays. Each payment ends with a seat or a refund. */
// #region imports
import { randomUUID } from 'node:crypto'
import { createOnce, rejected } from 'effectively-once'
import { idempotency, webhook } from 'effectively-once/hono'
import { postgres } from 'effectively-once/postgres'
import { stripe } from 'effectively-once/webhooks'
import { Hono } from 'hono'
// #endregion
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
  readonly holdMs?: number
  readonly leaseMs?: number
}

const MINUTE_MS = 60_000
const YEAR_MS = 365 * 86_400_000

export async function openShop({ pool, payments, webhookSecret, merchant, holdMs, leaseMs }: Settings) {
  // #region once
  const once = createOnce({ store: postgres(pool), errorDetails: true })
  await once.migrate()
  await pool.query(orders.TABLE)
  // #endregion
  const { notice, notify } = defineNotice(once, merchant, leaseMs)

  // #region refund
  const refund = once.define('payment.refund', {
    leaseMs,
    limit: { perSecond: 3 },
    whenRefused: 'park',
    retentionMs: YEAR_MS,
    async handler(op, { payment }: { payment: string }) {
      for (let look = 1; ; look++) {
        const { status, amount } = await op.effect(`close-${look}`, payments.close(payment))
        if (status === 'canceled') return null
        if (status === 'succeeded') return await op.effect('refund', payments.refund(payment, amount))
        // A direct debit stays `processing` for days.
        await op.sleep(`rest-${look}`, Math.min(2 ** look * 1000, 360 * MINUTE_MS))
      }
    },
  })
  const startRefund = (tx: orders.Tx, payment: string) =>
    refund.startIn(tx, { scope: 'refunds', key: payment, payload: { payment } })
  // #endregion

  // #region checkout
  const checkout = once.define('seat.checkout', {
    leaseMs,
    limit: { perSecond: 15 },
    headStartMs: 10 * MINUTE_MS,
    async handler(op, { seat, cents }: { seat: string; cents: number }) {
      const order = op.key
      const undo = (name: string, work: (tx: orders.Tx) => Promise<unknown>) =>
        op.onRejected(name, () => op.transaction(name, ({ tx }) => work(tx)))

      const isHeld = await op.transaction('hold', ({ tx }) => orders.hold(tx, order, seat))
      if (!isHeld) return rejected({ code: 'SOLD_OUT' })
      undo('release', (tx) => orders.mark(tx, order, 'released'))

      const sinceMs = await op.memo('since', () => Date.now())
      const payment = await op.effect('open', { ...payments.open(order, cents, sinceMs), mayStay: true })
      undo('start-refund', (tx) => startRefund(tx, payment.id))
      await op.transaction('offer', ({ tx }) => orders.offer(tx, order, payment.id))

      const paid = await op.waitFor<{ id: string }>('paid', { timeoutMs: holdMs ?? 15 * MINUTE_MS })
      if (paid.timedOut) return rejected({ code: 'UNPAID' })
      undo('refund-paid', (tx) => startRefund(tx, paid.value.id)) // it may be another payment

      await op.transaction('sell', async ({ tx }) => {
        await orders.mark(tx, order, 'sold')
        await notify(tx, 'order.sold', order)
      })
      undo('recall', (tx) => notify(tx, 'order.cancelled', order))
      return { seat }
    },
  })
  // #endregion

  // #region webhook
  const from = stripe({ secrets: webhookSecret })
  const hooks = webhook(
    once,
    { from, failuresMax: 3 },
    {
      'payment_intent.succeeded': async ({ payload }, { tx }) => {
        const { id, metadata } = payload.data.object
        if (!metadata.seat_order) return // a payment for something else
        const answer = await checkout.signal({ scope: 'orders', key: metadata.seat_order }, 'paid', { id })
        if (['timedOut', 'ended', 'other'].includes(answer)) await startRefund(tx, id)
        if (['notFound', 'disputed', 'succeeded'].includes(answer)) throw new Error(`Check ${id}: ${answer}`)
      },
      'refund.failed': ({ payload }) => {
        throw new Error(`The bank returned ${payload.data.object.id}. Pay the customer in another way.`)
      },
    },
  )
  // #endregion

  // #region routes
  const app = new Hono()
  app.all('/hooks/stripe', hooks)
  app.post('/seats/:seat/orders', idempotency(once, { scope: () => 'shop' }), async (c) => {
    const order = randomUUID()
    await checkout.start({ scope: 'orders', key: order, payload: { seat: c.req.param('seat'), cents: 4200 } })
    return c.json({ order }, 201)
  })
  app.get('/orders/:id', async (c) => {
    const { rows } = await pool.query('select state, payment from orders where id = $1', [c.req.param('id')])
    // An order that is cancelled before its first step never gets a row.
    const job = rows.length > 0 ? undefined : await once.admin.show({ scope: 'orders', key: c.req.param('id') })
    const { state = job?.state === 'rejected' ? 'released' : 'pending', payment } = rows[0] ?? {}
    const wantsSecret = state === 'held' && payment && c.req.query('secret') !== undefined
    return c.json({ state, clientSecret: wantsSecret ? await payments.secretOf(payment) : null })
  })
  app.delete('/orders/:id', async (c) => c.json(await checkout.cancel({ scope: 'orders', key: c.req.param('id') })))

  const kinds = [checkout, refund, notice, hooks.parked]
  // #endregion

  return { once, app, kinds, from, checkout, refund, notice }
}
