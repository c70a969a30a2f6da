/** Orders from the Service Bus queue `orders`, each stored once in Cosmos DB. */
import { setTimeout } from 'node:timers/promises'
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
const once = createOnce({ store })
await once.migrate()

const alert = (text: string) => console.log(`ALERT: ${text}`) // page a person here
const failsOnce = new Set(['order-8'])
let ended = () => {}
const consumer = once.consumer({
  name: 'orders',
  source: serviceBusQueue(bus, { queue: 'orders' }), // PeekLock
  partition: (message) => message.id, // step 1
  whenMismatch: 'dead-letter', // step 6
  handle({ tx, message }) {
    if (failsOnce.delete(message.id)) throw new Error('a transient failure') // step 7
    tx.create({ ...(message.body as object), id: message.id }) // steps 2 to 5
  },
  onEvent(event) {
    if (event.event === 'state') return
    console.log('id' in event ? event.id : '', event.event)
    if (event.event === 'mismatch' && event.deadLetter) alert(`${event.id} has other content, and is a dead letter`)
    if (event.event === 'quarantined') alert(`${event.id} is in quarantine`)
    if (event.event !== 'waiting') ended()
  },
})
await consumer.start()

const sender = bus.createSender('orders')
const send = (messageId: string, cents: number) => sender.sendMessages({ messageId, body: { cents } })
const sendAndWait = (messageId: string, cents: number) =>
  Promise.all([new Promise<void>((resolve) => (ended = resolve)), send(messageId, cents)])

await sendAndWait('order-7', 1200)
await send('order-7', 1200) // duplicate detection drops it
await sendAndWait('order-8', 500)
await setTimeout(30_000) // the queue forgets both ids after 20 seconds
await sendAndWait('order-7', 1200)
await sendAndWait('order-8', 9900)
await consumer.stop()
await bus.close()

// Output:
// order-7 applied
// order-8 waiting
// order-8 applied
// order-7 duplicate
// order-8 mismatch
// ALERT: order-8 has other content, and is a dead letter
