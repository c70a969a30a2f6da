
import pg from 'pg'
import { createOnce } from 'effectively-once'
import { postgres } from 'effectively-once/postgres'
declare const connectionString: string
const pool = new pg.Pool({ connectionString })
const once = createOnce({ store: postgres(pool) })
import { cosmos } from 'effectively-once/cosmos'
import { serviceBusQueue } from 'effectively-once/service-bus'
import { ChangeFeedStartFrom, type Container, type Database } from '@azure/cosmos'
declare const database: Database, orders: Container, bus: import('@azure/service-bus').ServiceBusClient
declare const store: import('effectively-once/cosmos').CosmosStore, key: string, orderId: string

{
const own = database.container('once')
const once = createOnce({ store: cosmos(orders, { own, ChangeFeedStartFrom }) })
await once.migrate()

const consumer = once.consumer({
  name: 'orders',
  source: serviceBusQueue(bus, { queue: 'orders' }),
  partition: (message) => message.id,
  handle: ({ tx, message }) => tx.create({ ...(message.body as object), id: message.id }),
})
await consumer.start()
}

export {}
