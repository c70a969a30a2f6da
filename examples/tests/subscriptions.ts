/** Monthly subscriptions with a trial, dunning, payment by hand and a cancel. */
import { createOnce, EffectRefused, type LiveOp, rejected } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import type pg from 'pg'

// #region tables
export const TABLES = `
  create table subscriptions (id text primary key, state text not null, month int not null);
  create table invoices (id text primary key, payment text not null)`

type Period = { subscription: string; firstDueAt: string; month: number }
type Tx = pg.PoolClient
const DAY = 86_400_000

/** A subscription that began on the 31st is due on the last day of a shorter month. */
function dueDate({ firstDueAt, month }: Period): Date {
  const first = new Date(firstDueAt)
  const due = new Date(first)
  due.setUTCMonth(first.getUTCMonth() + month)
  if (due.getUTCDate() !== first.getUTCDate()) due.setUTCDate(0)
  return due
}
// #endregion

export function openService(pool: pg.Pool, providerUrl: string, sendMail: (invoice: string) => unknown) {
  const once = createOnce({ store: postgres(pool) })

  // #region calls
  const money = (path: string, reference: string) =>
    ({
      request: { reference, amount: 900 },
      facts: { reference, amount: 900, currency: 'EUR', direction: path === '/refunds' ? 'refund' : 'in' },
      delivery: 'keyed',
      provider: 'stripeV1',
      async call(request: object, { idempotencyKey }: { idempotencyKey: string }) {
        const init = { method: 'POST', headers: { 'idempotency-key': idempotencyKey }, body: JSON.stringify(request) }
        const response = await fetch(providerUrl + path, init)
        return (response.ok ? await response.json() : response) as { id: string }
      },
    }) as const

  const refund = once.defineRefund('refund', { handler: (op, { id }) => op.effect('refund', money('/refunds', id)) })

  const reminder = once.define('reminder', {
    key: ({ invoice, days }: { invoice: string; days: number }) => `${invoice}:${days}`,
    handler: (_op, { invoice }) => sendMail(invoice),
  })
  // #endregion

  // #region job
  const billing = once.define('subscription.bill', {
    key: ({ subscription, month }: Period) => `${subscription}:${month}`,
    whenUnused: { paid: refund },
    whenRefused: 'park',
    handler: bill,
  })

  async function bill(op: LiveOp<Tx>, period: Period): Promise<unknown> {
    const invoice = op.key
    await op.sleepUntil('due', dueDate(period))

    for (const days of [1, 3, 7, 0]) {
      const charge = await op.effect('charge', { ...money('/charges', invoice), undo: refund }).catch(ifDeclined)
      const triesAgain = !charge && days > 0
      if (triesAgain) await op.transaction('remind', () => reminder.add({ invoice, days }))

      const timeoutMs = triesAgain ? { days } : 0
      const paid = await op.waitFor<{ id: string }>('paid', { timeoutMs, keepOpen: triesAgain })
      const byHand = paid.timedOut ? undefined : paid.value
      const payment = charge ?? byHand
      if (!payment) continue

      const book = async ({ tx }: { tx: Tx }) => {
        await tx.query('insert into invoices values ($1, $2)', [invoice, payment.id])
        await tx.query('update subscriptions set month = $2 where id = $1', [period.subscription, period.month + 1])
        await billing.add({ ...period, month: period.month + 1 })
        if (byHand && byHand.id !== payment.id) await refund.add({ id: byHand.id })
      }
      const undo = ({ tx }: { tx: Tx }) => tx.query('delete from invoices where id = $1', [invoice])
      return await op.transaction('book', book, { undo })
    }

    await op.transaction('end', async ({ tx }) => {
      await tx.query(`update subscriptions set state = 'unpaid' where id = $1`, [period.subscription])
    })
    return rejected('UNPAID')
  }

  function ifDeclined(error: unknown): undefined {
    if (!(error instanceof EffectRefused && error.refusal.status === 402)) throw error
  }
  // #endregion

  // #region webhook
  async function onPaid(tx: Tx, invoice: string, id: string) {
    const { rows } = await tx.query('select payment from invoices where id = $1', [invoice])
    if (rows.length === 0) await billing.deliver(invoice, 'paid', id)
    else if (rows[0].payment !== id) await refund.add({ id })
  }
  // #endregion

  // #region routes
  async function subscribe(tx: Tx, subscription: string) {
    await tx.query(`insert into subscriptions values ($1, 'active', 0)`, [subscription])
    await billing.add({ subscription, firstDueAt: new Date(Date.now() + 14 * DAY).toISOString(), month: 0 })
  }

  async function cancel(tx: Tx, subscription: string) {
    const end = `update subscriptions set state = 'cancelled' where id = $1 returning month`
    for (const { month } of (await tx.query(end, [subscription])).rows) {
      if ((await billing.cancel(`${subscription}:${month}`)) === 'busy') throw new Error('Try again')
    }
  }
  // #endregion

  /** Stands for a guarded route or a webhook, whose key is the client's or the event's id. */
  const request = (key: string, work: (tx: Tx) => Promise<void>) =>
    once.transaction({ scope: 'requests', key, payload: null }, ({ tx }) => work(tx))

  return { once, request, subscribe, onPaid, cancel }
}
