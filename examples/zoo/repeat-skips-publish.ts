/** A consumer publishes after COMMIT and skips repeats entirely: after a crash in between, the next service gets nothing. */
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
      const isNew = await transaction(pool, async (client) => {
        const reserve = 'insert into reservations (order_id) values ($1) on conflict do nothing'
        const { rowCount } = await client.query(reserve, [orderId])
        if (rowCount === 0) return false
        await client.query('update stock set reserved = reserved + 1 where item = $1', [item])
        return true
      })
      if (isNew) await publish(channel, 'reserved', `reserved/${orderId}`, { orderId })
      channel.ack(message)
    })
  },
  deliver: { queue: 'orders', messageId: 'm-1', body: { orderId: 'order-1', item: 'lamp' } },
  effects: { reserved: 'select reserved from stock', announced: { queue: 'reserved' } },
})
