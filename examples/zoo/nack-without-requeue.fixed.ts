/** Only a message that can never succeed becomes a dead letter. After other errors it comes again. */
import { setTimeout as sleep } from 'node:timers/promises'
import type { ConsumeMessage } from 'amqplib'
import { defineDrill } from 'effectively-once/testing'
import pg from 'pg'
import { channelOf } from './broker.ts'
import { poolOf } from './plumbing.ts'

/** The message is not JSON, or PostgreSQL refuses its values: the classes 22 (data) and 23 (constraints). */
const isBroken = (error: unknown): boolean =>
  error instanceof SyntaxError || (error instanceof pg.DatabaseError && /^2[23]/.test(error.code ?? ''))

export default defineDrill({
  setUp: 'create table refunds (id text primary key, cents int not null)',
  queues: ['refunds.dead'],
  async start({ databaseUrl, amqpUrl }) {
    const pool = poolOf(databaseUrl)
    const channel = await channelOf(amqpUrl)
    await channel.assertQueue('refunds', { deadLetterExchange: '', deadLetterRoutingKey: 'refunds.dead' })
    async function handle(message: ConsumeMessage): Promise<void> {
      try {
        const { id, cents } = JSON.parse(message.content.toString())
        await pool.query('insert into refunds (id, cents) values ($1, $2) on conflict (id) do nothing', [id, cents])
        channel.ack(message)
      } catch (error) {
        const requeue = !isBroken(error)
        // The broker delivers again at once, which would be a busy loop during an outage.
        if (requeue) await sleep(200)
        channel.nack(message, false, requeue)
      }
    }
    await channel.consume('refunds', (message) => {
      if (message !== null) void handle(message)
    })
  },
  deliver: { queue: 'refunds', messageId: 'm-1', body: { id: 'refund-1', cents: 4200 } },
  effects: 'select count(*) from refunds',
})
