/** One event type goes to a new broker, and all others stay on the old one. */
import { createOnce } from 'effectively-once'
import { routeByTopic } from 'effectively-once/brokers'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'
import { memoryBroker } from 'effectively-once/testing'

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()

const [oldBroker, newBroker] = [memoryBroker(), memoryBroker()]
const oldQueue = oldBroker.queue('all', { topics: ['#'] })
const newQueue = newBroker.queue('all', { topics: ['#'] })

// #region route
const relay = once.relay({
  broker: routeByTopic({ 'order.shipped.v1': newBroker }, oldBroker),
})
// #endregion

await once.transaction({ scope: 'orders', key: 'k-1', payload: null }, async ({ outbox }) => {
  for (const topic of ['order.created.v1', 'order.paid.v1', 'order.shipped.v1']) {
    await outbox.add({ topic, payload: { id: 'o-7' } })
  }
})
await relay.start()
await relay.drain()
await relay.stop()
console.log('old', oldQueue.length, 'new', newQueue.length)
await pool.end()

// Output:
// old 2 new 1
