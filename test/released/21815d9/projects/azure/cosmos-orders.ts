/** Orders from the Service Bus queue `orders`, each stored once in Cosmos DB. */
import { ChangeFeedStartFrom, CosmosClient } from '@azure/cosmos'
import { ServiceBusClient } from '@azure/service-bus'
import { createOnce } from 'effectively-once'
import { cosmos } from 'effectively-once/cosmos'
import { serviceBusQueue } from 'effectively-once/service-bus'

const bus = new ServiceBusClient(process.env.SERVICE_BUS ?? '', { retryOptions: { maxRetries: 0 } })
const client = new CosmosClient({
  connectionString: process.env.COSMOS ?? '',
  connectionPolicy: { enableEndpointDiscovery: false }, // leave it on with several regions
})
const { database } = await client.databases.createIfNotExists({ id: process.env.DATABASE ?? 'shop' })
const { container: orders } = await database.containers.createIfNotExists({
  id: 'orders',
  partitionKey: { paths: ['/orderId'], version: 2 },
  defaultTtl: -1,
})

const own = database.container('once')
const store = cosmos(orders, { own, ChangeFeedStartFrom, markInDocument: ['orders'] })
const once = createOnce({ store, quiet: true })
await once.migrate()

let next = (_end: string) => {}
const consumer = once.consumer({
  name: 'orders',
  source: serviceBusQueue(bus, { queue: 'orders' }), // PeekLock
  partition: (message) => message.id, // the MessageId
  whenMismatch: 'dead-letter',
  // After a 409 the store reads the order, and compares its hash with the message's.
  handle: ({ tx, message }) => tx.create({ ...(message.body as object), id: message.id }),
  onEvent: ({ event }) => {
    if (event !== 'state') next(event) // alert on `mismatch`
  },
})
await consumer.start()

for (const cents of [1200, 1200, 9900]) {
  const end = new Promise<string>((resolve) => (next = resolve))
  await bus.createSender('orders').sendMessages({ messageId: 'order-7', body: { cents } })
  console.log(cents, await end)
}
await consumer.stop()
await bus.close()

// Output:
// 1200 applied
// 1200 duplicate
// 9900 mismatch
