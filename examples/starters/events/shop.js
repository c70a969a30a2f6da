import amqp from 'amqplib'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import { quorumQueue, rabbitmq, rabbitmqQueue, topicExchange } from 'effectively-once/rabbitmq'

export const TABLES = `
  create table if not exists orders (id uuid primary key, cents int not null);
  create table if not exists invoices (order_id uuid not null, cents int not null)`

export function openShop(pool) {
  const once = createOnce({ store: postgres(pool) })

  // #region send
  const placeOrder = (key, cents) =>
    once.transaction(
      { scope: 'orders', key, payload: cents },
      async ({ tx, outbox, downstreamKey }) => {
        const insert = 'insert into orders (id, cents) values ($1, $2) returning *'
        const [order] = (await tx.query(insert, [downstreamKey('order'), cents])).rows
        await outbox.add({ topic: 'order.created.v1', payload: order })
        return order
      },
    )
  // #endregion

  return { once, placeOrder }
}

// #region receive
async function writeInvoice({ tx, message }) {
  await tx.query('insert into invoices values ($1, $2)', [message.body.id, message.body.cents])
}

export function billByListener(once) {
  return once.listen({ billing: { topics: ['order.created.v1'], handle: writeInvoice } })
}
// #endregion

export async function billThroughRabbit(once, url) {
  // #region rabbitmq
  const connect = () => amqp.connect(url)
  const bindings = [{ exchange: 'orders', pattern: 'order.created.v1' }]
  const topology = [topicExchange('orders'), quorumQueue('orders.billing', { bindings })]

  const relay = once.relay({ broker: rabbitmq(connect, { exchange: 'orders', topology }) })
  const source = rabbitmqQueue(connect, 'orders.billing', { topology })
  const consumer = once.consumer({ name: 'billing', source, handle: writeInvoice })
  await Promise.all([relay.start(), consumer.start()])
  // #endregion

  return { drain: () => relay.drain().then(() => consumer.drain()) }
}
