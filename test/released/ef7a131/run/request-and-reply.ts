/** A consumer that answers requests, and one that takes its replies. */
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { memoryBroker } from 'effectively-once/testing'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table tickets (number serial, seat text)')

const broker = memoryBroker()
broker.queue('tickets', { topics: ['ticket.wanted.v1'] })
broker.queue('shop.replies', { topics: [] })

// #region reply
const tickets = once.consumer({
  name: 'tickets',
  source: broker.source('tickets'),
  replies: true,
  handle: async ({ tx, message }) => {
    const { seat } = message.body as { seat: string }
    const { rows } = await tx.query('insert into tickets (seat) values ($1) returning *', [seat])
    return rows[0]
  },
})
// #endregion

// #region request
await once.transaction({ scope: 'shop', key: 'k-1', payload: null }, async ({ outbox }) => {
  await outbox.add({
    topic: 'ticket.wanted.v1',
    payload: { seat: '12A' },
    replyTo: 'shop.replies',
    correlationId: 'order-7',
  })
})

const shop = once.consumer({
  name: 'shop',
  source: broker.source('shop.replies'),
  handlers: {
    'ticket.wanted.v1.reply': ({ message }) => console.log(message.correlationId, message.body),
  },
})
// #endregion

for (const part of [once.relay({ broker }), tickets, shop]) {
  await part.start()
  await part.drain()
  await part.stop()
}
await pool.end()

// Output:
// order-7 { number: 1, seat: '12A' }
