/** The mail service refuses the receipt, and the order stays paid. */
import { type CallContext, createOnce, EffectRefused, type LiveOp } from 'effectively-once'
import { type PooledClient, pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { fakeProvider } from 'effectively-once/testing'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists orders (id text primary key, charge text)')
await pool.query('create table if not exists declines (order_id text, attempt int)')
await using payments = await fakeProvider() // in place of yours
await using mailService = await fakeProvider()

function via(url: string) {
  async function call(request: object, { idempotencyKey, signal }: CallContext) {
    const headers = { 'content-type': 'application/json', 'idempotency-key': idempotencyKey }
    const body = JSON.stringify(request)
    const response = await fetch(url, { method: 'POST', headers, body, signal })
    return (response.ok ? await response.json() : response) as { id: string }
  }
  return { call, delivery: 'keyed' } as const
}
const viaProvider = via(`${payments.url}/charges`)
const mailer = via(`${mailService.url}/mails`)

const refund = once.defineRefund('charge.refund', {
  handler: (op, { id }) =>
    op.effect('refund', {
      request: { charge: id },
      facts: { direction: 'refund' },
      ...via(`${payments.url}/refunds`),
    }),
})

type Order = { id: string; email: string; cents: number; attempt?: number }

/** Only a stored decline allows the next attempt. */
async function storeDecline(
  op: LiveOp<PooledClient>,
  order: Order,
  error: unknown,
): Promise<never> {
  if (error instanceof EffectRefused && error.refusal.status === 402) {
    await op.transaction('decline', async ({ tx }) => {
      await tx.query('insert into declines values ($1, $2)', [order.id, order.attempt ?? 1])
    })
  }
  throw error
}

// #region receipt
const receipt = once.define('order.receipt', {
  key: (order: Order) => order.id,
  handler: (op, { email }) => op.effect('send', { request: { to: email }, ...mailer }),
})

const payment = once.define('order.pay', {
  key: ({ id, attempt = 1 }: Order) => (attempt === 1 ? id : `${id}:${attempt}`),
  async handler(op, order) {
    const request = { reference: order.id, amount: order.cents }
    const facts = { ...request, currency: 'EUR', direction: 'in' } as const
    const charge = await op
      .effect('charge', { request, facts, ...viaProvider, undo: refund })
      .catch((error: unknown) => storeDecline(op, order, error))
    await op.transaction(
      'book',
      async ({ tx }) => {
        await tx.query('insert into orders values ($1, $2)', [order.id, charge.id])
        await receipt.add(order) // commits with the order
      },
      { undo: ({ tx }) => tx.query('delete from orders where id = $1', [order.id]) },
    )
  },
})
// #endregion

mailService.fault({ kind: 'declined' })
await payment.add({ id: 'order-7', email: 'ada@example.com', cents: 4200 })
await (await once.work()).drain()
console.log('orders:', (await pool.query('select id from orders')).rows)
console.log('payments:', ...payments.effects().map(({ path }) => path))
console.log('mail service:', ...mailService.requests().map(({ answer }) => answer))
await once.close()
await pool.end()

// Output:
// orders: [ { id: 'order-7' } ]
// payments: /charges
// mail service: 402
