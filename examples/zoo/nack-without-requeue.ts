/** Every error drops the message, so that a broken one cannot loop: a short outage of the database drops good ones. */

import type { ConsumeMessage } from 'amqplib'
import { defineDrill } from 'effectively-once/testing'
import { channelOf } from './broker.ts'
import { poolOf } from './plumbing.ts'

export default defineDrill({
  setUp: 'create table refunds (id text primary key, cents int not null)',
  async start({ databaseUrl, amqpUrl }) {
    const pool = poolOf(databaseUrl)
    const channel = await channelOf(amqpUrl)
    async function handle(message: ConsumeMessage): Promise<void> {
      try {
        const { id, cents } = JSON.parse(message.content.toString())
        await pool.query('insert into refunds (id, cents) values ($1, $2) on conflict (id) do nothing', [id, cents])
        channel.ack(message)
      } catch {
        channel.nack(message, false, false)
      }
    }
    await channel.consume('refunds', (message) => {
      if (message !== null) void handle(message)
    })
  },
  deliver: { queue: 'refunds', messageId: 'm-1', body: { id: 'refund-1', cents: 4200 } },
  effects: 'select count(*) from refunds',
})
