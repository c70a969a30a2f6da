/** One event, two listeners and no broker: the sales are counted once, and the mail is sent once. */
import { type CallContext, createOnce, currentOutbox, type JobMessage } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { fakeProvider } from 'effectively-once/testing'
import { z } from 'zod'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool), errorDetails: true })
await once.migrate()
await pool.query('create table if not exists sales (cents int)')
await using mailService = await fakeProvider({ keys: 'stripe-v1' }) // in place of yours

async function sendMail(order: Order, { idempotencyKey, signal }: CallContext) {
  const response = await fetch(`${mailService.url}/effects`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': idempotencyKey },
    body: JSON.stringify({ to: order.email, reference: order.id }),
    signal,
  })
  return response.ok ? null : response // a success may have no JSON
}

// #region listen
const Order = z.object({ id: z.string(), email: z.string(), cents: z.int() })
type Order = z.infer<typeof Order>

const confirmation = once.define('order.confirm', {
  // If your mail service takes no keys, write 'at-least-once'.
  handler: (op, { body }: JobMessage<Order>) =>
    op.effect('send', { request: body, call: sendMail, delivery: 'keyed' }),
})

const listeners = await once.listen({
  mail: { topics: ['order.created.v1'], job: confirmation },
  sales: {
    topics: ['order.created.v1'],
    schema: Order,
    handle: ({ tx, message }) => tx.query('insert into sales values ($1)', [message.body.cents]),
  },
})
// #endregion

// #region add
async function placeOrder(order: Order) {
  await currentOutbox().add({ topic: 'order.created.v1', orderingKey: order.id, payload: order })
}
// #endregion

mailService.fault({ kind: 'answerLost' }) // it sends the mail, and its answer is lost
const order = { id: 'order-7', email: 'ada@example.com', cents: 4200 }
await once.transaction({ scope: 'shop', key: 'tap-1', payload: order }, () => placeOrder(order))
await listeners.drain()
console.log('sales:', (await pool.query('select cents from sales')).rows)
console.log('mails:', mailService.count('order-7'))
await listeners.stop()
await pool.end()

// Output:
// sales: [ { cents: 4200 } ]
// mails: 1
