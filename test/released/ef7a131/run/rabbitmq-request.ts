/** A plain AMQP client that asks a consumer twice, and gets the same reply. */
import amqp from 'amqplib'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
import { quorumQueue, rabbitmqQueue } from 'effectively-once/rabbitmq'
import pg from 'pg'

const pool = new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table if not exists tickets (number serial)')

const connect = () => amqp.connect(process.env.AMQP_URL ?? 'amqp://127.0.0.1')
const consumer = once.consumer({
  name: 'tickets',
  source: rabbitmqQueue(connect, 'tickets', { topology: [quorumQueue('tickets')] }),
  replies: true,
  handle: async ({ tx }) => {
    const { rows } = await tx.query('insert into tickets default values returning number')
    return rows[0]
  },
})
await consumer.start()

let replies = 0 // tells this example when to end

// #region request
const connection = await connect()
const channel = await connection.createChannel()
const replyTo = 'amq.rabbitmq.reply-to'
await channel.consume(
  replyTo,
  (reply) => {
    console.log(reply?.properties.correlationId, reply?.content.toString())
    replies += 1
  },
  { noAck: true },
)
for (const correlationId of ['first', 'again']) {
  const properties = { messageId: 'order-7', replyTo, correlationId }
  channel.sendToQueue('tickets', Buffer.from('{}'), properties)
}
// #endregion

while (replies < 2) await new Promise((resolve) => setTimeout(resolve, 50))
await consumer.stop()
await Promise.all([connection.close(), pool.end()])

// Output:
// first {"number":1}
// again {"number":1}
