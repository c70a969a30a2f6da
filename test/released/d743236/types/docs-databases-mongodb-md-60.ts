import { createOnce } from 'effectively-once'
import { mongodb } from 'effectively-once/mongodb'
import { MongoClient } from 'mongodb'

const client = new MongoClient('mongodb://127.0.0.1:27017')
const once = createOnce({ store: mongodb(client.db('shop')) })

await once.transaction({ scope: 'orders', key: 'k-1', payload: 'tea' }, async ({ tx, outbox }) => {
  await tx.collection('orders').insertOne({ sku: 'tea' })
  await outbox.add({ topic: 'order.created.v1', payload: { sku: 'tea' } })
})

export {}
