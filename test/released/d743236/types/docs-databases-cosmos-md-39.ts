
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
const once = createOnce({ store })
await once.transaction({ scope: 'pay', key, partition: orderId, payload: null }, async ({ tx, outbox }) => {
  const order = await tx.read(orderId)
  if (order === undefined) throw new Error('no such order yet')
  tx.replace({ ...order, state: 'paid' })
  await outbox.add({ topic: 'order.paid', orderingKey: orderId, payload: { orderId } })
})
}

export {}
