/** A repeat skips the writes but publishes again, with the same id. Until the ack, the broker's copy serves as an outbox. */
import { defineDrill } from 'effectively-once/testing'
import { channelOf, consume, publish } from './broker.ts'
import { poolOf, transaction } from './plumbing.ts'

export default defineDrill({
  setUp: `create table reservations (order_id text primary key);
    create table stock (item text primary key, reserved int not null);
    insert into stock values ('lamp', 0)`,
  async start({ databaseUrl, amqpUrl }) {
    const pool = poolOf(databaseUrl)
    const channel = await channelOf(amqpUrl)
    await consume(channel, 'orders', async (message) => {
      const { orderId, item } = JSON.parse(message.content.toString())
      await transaction(pool, async (client) => {
        const reserve = 'insert into reservations (order_id) values ($1) on conflict do nothing'
        const { rowCount } = await client.query(reserve, [orderId])
        if (rowCount === 0) return
        await client.query('update stock set reserved = reserved + 1 where item = $1', [item])
      })
      await publish(channel, 'reserved', `reserved/${orderId}`, { orderId })
      channel.ack(message)
    })
  },
  deliver: { queue: 'orders', messageId: 'm-1', body: { orderId: 'order-1', item: 'lamp' } },
  effects: { reserved: 'select reserved from stock', announced: { queue: 'reserved' } },
})
