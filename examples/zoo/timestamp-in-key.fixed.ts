/** The key depends only on the subject of the message. */
import { defineDrill } from 'effectively-once/testing'
import { channelOf, consume } from './broker.ts'
import { poolOf } from './plumbing.ts'

export default defineDrill({
  setUp: 'create table invoices (key text primary key, order_id text not null)',
  async start({ databaseUrl, amqpUrl }) {
    const pool = poolOf(databaseUrl)
    const channel = await channelOf(amqpUrl)
    await consume(channel, 'orders', async (message) => {
      const { orderId } = JSON.parse(message.content.toString())
      await pool.query('insert into invoices (key, order_id) values ($1, $2) on conflict do nothing', [
        orderId,
        orderId,
      ])
      channel.ack(message)
    })
  },
  deliver: { queue: 'orders', messageId: 'm-1', body: { orderId: 'order-1' } },
  effects: 'select count(*) from invoices',
})
