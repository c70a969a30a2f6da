/** A dead letter is resubmitted after two months. It waits in quarantine until a person redrives it. */
import { createOnce } from 'effectively-once'
import { memory, memoryBroker } from 'effectively-once/testing'

const once = createOnce({ store: memory(), quiet: true }) // in production: postgres(pool)
const broker = memoryBroker()
broker.queue('billing', { topics: ['order.paid'] })
const source = broker.source('billing') // in production: rabbitmqQueue(connect, 'billing')

// #region consumer
const consumer = once.consumer({
  name: 'billing',
  source,
  whenExpired: 'keep',
  handle: ({ message }) => console.log('billed', message.id),
})
await consumer.start()
// #endregion

const publisher = broker.openPublisher({ publishTimeoutMs: 5_000 })
for (const [id, days] of [
  ['two-months-old', 60],
  ['from-today', 0],
] as const) {
  const message = {
    id,
    topic: 'order.paid',
    orderingKey: null,
    payload: '{}',
    contentType: 'application/json',
  }
  const createdAtMs = Date.now() - days * 86_400_000
  await new Promise((sent) => publisher.publish({ ...message, headers: {}, createdAtMs }, sent))
}
await consumer.drain()

// #region redrive
const { inbox } = await once.admin.quarantined({ of: 'inbox' })
const ids = inbox.filter(({ reason }) => reason === 'expired').map(({ id }) => id)
await once.admin.redriveMessages({ inbox: ids }, { actor: 'ann', reason: 'not billed yet' })
// #endregion
await consumer.drain()
await consumer.stop()
await publisher.close()

// Output:
// billed from-today
// billed two-months-old
