/** A message that may be lost, and is never published twice. */
import { createOnce } from 'effectively-once'
import { memory, memoryBroker } from 'effectively-once/testing'

const once = createOnce({ store: memory() }) // an application: postgres(pool)

// #region add
await once.transaction({ scope: 'checkout', key: 'k-1', payload: null }, async ({ outbox }) => {
  await outbox.add({ topic: 'checkout.timed.v1', payload: { ms: 412 }, delivery: 'at-most-once' })
  await outbox.add({ topic: 'order.created.v1', payload: { orderId: 'o-7' } })
})
// #endregion

const broker = memoryBroker()
broker.queue('billing', { topics: ['order.created.v1'] })
const lines: string[] = []
const relay = once.relay({
  broker,
  onEvent: (event) => {
    if (event.event === 'published') lines.push(`published ${event.count}`)
    if (event.event === 'dropped') lines.push(`dropped ${event.topic}: ${event.cause}`)
  },
})
await relay.start()
await relay.drain()
await relay.stop()
console.log(lines.sort().join('\n'))

// Output:
// dropped checkout.timed.v1: no queue takes this topic
// published 1
