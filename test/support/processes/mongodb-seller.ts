/**
 * A shop for ./start.ts. Its guarded route reads a product, raises its count, and stores an order with that number.
 *
 * Environment: DATABASE_URL.
 */
import { EventEmitter, once as event } from 'node:events'
import { createServer } from 'node:http'
import type { AddressInfo } from 'node:net'
import { MongoClient } from 'mongodb'
import { idempotency } from '../../../src/adapters/frameworks/node/index.ts'
import { mongodb } from '../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../src/index.ts'
import { answerCalls } from './calls.ts'

export interface Seller {
  /** Migrates, and returns the address to which a product's name is appended. */
  open(): Promise<string>
  /** Resolves when a request with the header `hold` has written. That request then waits for `release`. */
  holds(): Promise<unknown>
  release(): Promise<unknown>
}

const db = new MongoClient(process.env['DATABASE_URL'] ?? '').db()
const once = createOnce({ store: mongodb(db, { answerTimeoutMs: 60_000 }), quiet: true })
const moments = new EventEmitter()
const holds = event(moments, 'holds')

const options = { scope: () => 'shop', operation: 'buy', timeoutMs: 120_000, onError: () => {} }
const server = createServer(
  idempotency(once, options, async ({ url = '', headers }, response, { tx, key }) => {
    const sku = url.slice(1)
    const number = (await tx.collection('stock').findOne({ sku }))?.['sold'] + 1
    await tx.collection('stock').updateOne({ sku }, { $set: { sold: number } })
    await tx.collection('orders').insertOne({ sku, key, number })
    if (headers['hold'] !== undefined) {
      moments.emit('holds')
      await event(moments, 'release')
    }
    response.writeHead(201).end(String(number))
  }),
)

answerCalls<Seller>({
  async open() {
    await once.migrate()
    await event(server.listen(0, '127.0.0.1'), 'listening')
    return `http://127.0.0.1:${(server.address() as AddressInfo).port}/`
  },
  holds: () => holds,
  release: async () => moments.emit('release'),
})
