/** An adapter for a broker of your own. */
import { type Broker, createOnce, type OutgoingMessage, type PublishResult } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

/** Your client: resolves with the broker's answer, and throws if there is none or the signal aborts. */
async function send(message: OutgoingMessage, signal: AbortSignal): Promise<PublishResult> {
  signal.throwIfAborted()
  console.log('sent', message.topic, message.payload)
  return { kind: 'confirmed' }
}

// #region adapter
const broker: Broker = {
  name: 'mine',
  openPublisher: ({ publishTimeoutMs }) => ({
    state: { kind: 'open' },
    publish(message, settled) {
      send(message, AbortSignal.timeout(publishTimeoutMs)).then(settled, () =>
        settled({ kind: 'disconnected', reason: 'the broker did not answer' }),
      )
    },
    ready: async () => {},
    close: async () => {},
  }),
}
// #endregion

const pool = pglite() // a server: new pg.Pool({ connectionString: process.env.DATABASE_URL })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await once.transaction({ scope: 'shop', key: 'tap-1', payload: null }, ({ outbox }) =>
  outbox.add({ topic: 'order.created.v1', payload: { orderId: 7 } }),
)

const relay = once.relay({ broker, strictOrder: true, windowMax: 20 })
await relay.start()
await relay.drain()
await relay.stop()
await pool.end()

// Output:
// sent order.created.v1 {"orderId":7}
