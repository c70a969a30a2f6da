/** A correct consumer that declares its queues with arguments: a rejected message waits in a second queue and comes back. */
import amqp from 'amqplib'
import pg from 'pg'
import type { DrillFile } from '../../../../tools/drill/file/format.ts'

const file: DrillFile = {
  setUp: 'create table refunds (id text primary key)',
  queues: ['refunds.wait'],
  async start({ databaseUrl, amqpUrl }) {
    const pool = new pg.Pool({ connectionString: databaseUrl }).on('error', () => {})
    const channel = await (await amqp.connect(amqpUrl)).createChannel()
    const to = (queue: string) => ({ deadLetterExchange: '', deadLetterRoutingKey: queue })
    await channel.assertQueue('refunds.wait', { ...to('refunds'), messageTtl: 100 })
    await channel.assertQueue('refunds', to('refunds.wait'))
    await channel.consume('refunds', (message) => {
      if (message === null) return
      pool.query('insert into refunds values ($1) on conflict do nothing', [message.properties.messageId]).then(
        () => channel.ack(message),
        () => channel.nack(message, false, false),
      )
    })
  },
  deliver: { queue: 'refunds', messageId: 'm-1' },
  effects: 'select count(*) from refunds',
}

export default file
