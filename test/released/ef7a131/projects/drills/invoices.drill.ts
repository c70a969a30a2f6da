import amqp from 'amqplib'
import { defineDrill } from 'effectively-once/testing'
import pg from 'pg'

export default defineDrill({
  setUp: 'create table invoices (order_id text primary key)',
  async start({ databaseUrl, amqpUrl }) {
    const pool = new pg.Pool({ connectionString: databaseUrl })
    pool.on('error', () => {})
    const connection = await amqp.connect(amqpUrl)
    connection.on('error', () => process.exit(1)) // the drill starts it again, as a supervisor does
    connection.on('close', () => process.exit(1))
    const channel = await connection.createChannel()
    await channel.consume('orders', async (message) => {
      if (message === null) return
      const { orderId } = JSON.parse(message.content.toString())
      await pool.query('insert into invoices values ($1) on conflict do nothing', [orderId])
      channel.ack(message)
    })
  },
  // #region deliver
  deliver: { queue: 'orders', messageId: 'm-1', body: { orderId: 'order-1' } },
  effects: 'select count(*) from invoices',
  // #endregion
})
