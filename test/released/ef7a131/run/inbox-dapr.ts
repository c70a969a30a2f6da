/** The route of a Dapr subscription, called with requests in the form that Dapr's documentation shows. */
import { createHash, randomUUID, timingSafeEqual } from 'node:crypto'
import { createOnce } from 'effectively-once'
import { pglite } from 'effectively-once/pglite'
import { postgres } from 'effectively-once/postgres'

const pool = pglite() // a server: new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
await once.migrate()
await pool.query('create table invoices (order_id text)')

// The sidecar sends the value of its own APP_API_TOKEN.
const TOKEN = process.env.APP_API_TOKEN || randomUUID()
const digest = (text: string) => createHash('sha256').update(text).digest()

const inbox = once.inbox({
  name: 'billing',
  typeOf: (message) => message.topic, // by default Dapr gives all events one type
  handlers: {
    async orders({ tx, message }) {
      await tx.query('insert into invoices values ($1)', [
        (message.body as { orderId: string }).orderId,
      ])
    },
  },
})

async function deliver(topic: string, request: Request): Promise<Response> {
  const token = request.headers.get('dapr-api-token') ?? ''
  // Never 404, after which Dapr drops the event.
  if (!timingSafeEqual(digest(token), digest(TOKEN))) return Response.json({}, { status: 401 })
  try {
    // The id is that of the CloudEvent. A publisher that may repeat sets it: metadata.cloudevent.id.
    await inbox.receive({
      topic,
      contentType: 'application/cloudevents+json',
      body: await request.text(),
    })
    return Response.json({ status: 'SUCCESS' })
  } catch (error) {
    console.error(error)
    return Response.json({ status: 'RETRY' })
  }
}

const event = {
  specversion: '1.0',
  id: 'event-1',
  source: 'checkout',
  type: 'com.dapr.event.sent',
  topic: 'orders',
}
const body = JSON.stringify({
  ...event,
  datacontenttype: 'application/json',
  data: { orderId: 'o-7' },
})
for (const token of [TOKEN, TOKEN, 'wrong']) {
  const request = new Request('http://127.0.0.1/orders', {
    method: 'POST',
    headers: { 'dapr-api-token': token },
    body,
  })
  const response = await deliver('orders', request)
  console.log(response.status, await response.json())
}
console.log((await pool.query('select * from invoices')).rows)
await pool.end()

// Output:
// 200 { status: 'SUCCESS' }
// 200 { status: 'SUCCESS' }
// 401 {}
// [ { order_id: 'o-7' } ]
