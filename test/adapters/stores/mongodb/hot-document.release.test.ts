import { randomUUID } from 'node:crypto'
import { once as eventOf } from 'node:events'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { Binary, Decimal128, type Document, Long, ObjectId } from 'mongodb'
import { Mongoose } from 'mongoose'
import { describe, expect, onTestFinished, test } from 'vitest'
import { idempotency, onceOf } from '../../../../src/adapters/frameworks/express/index.ts'
import { joinMongoose, outside } from '../../../../src/adapters/stores/mongodb/index.ts'
import { OPERATIONS } from '../../../../src/adapters/stores/mongodb/operation/documents.ts'
import { JOURNAL_CALLS_MAX, textOf } from '../../../../src/adapters/stores/mongodb/transaction/journal.ts'
import { Latch } from '../../../support/http/latch.ts'
import { sharedMongo, sharedShards } from '../../../support/mongodb.ts'
import { mongoShop, onceOn, type Shop, type ShopTx } from '../../../support/scenes/mongodb-shop.ts'

const REQUESTS = 16
const TEA = { sku: 'tea' }
const SELL = { $inc: { sold: 1 } }
const MAJORITY = { writeConcern: { w: 'majority' } } as const

type Handler = (tx: ShopTx) => Promise<unknown>

/** A route with a store of its own, like another process. Its function posts, and returns the status. */
async function routeOn(db: Shop['db'], handler: Handler): Promise<(key?: string | null) => Promise<number>> {
  const once = onceOn(db)
  const app = express()
  app.post('/', idempotency(once, { scope: () => 'shop', required: false, timeoutMs: 60_000 }), (req, res) =>
    handler(onceOf(once, req).tx).then(
      () => res.status(201).end(),
      () => res.status(400).end(),
    ),
  )
  const server = app.listen(0, '127.0.0.1')
  await eventOf(server, 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  const address = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
  return async (key = randomUUID()) =>
    (await fetch(address, { method: 'POST', headers: key === null ? {} : { 'idempotency-key': key } })).status
}

/** Each reads the stock, numbers its order by it, and writes the stock last. */
const SHOPS: Record<string, (shop: Shop, ran: () => void) => ReturnType<typeof routeOn>> = {
  'the driver': ({ db }, ran) =>
    routeOn(db, async (tx) => {
      ran()
      const stock = await tx.collection('stock').findOne(TEA)
      await tx.collection('orders').insertOne({ number: stock?.['sold'] })
      await tx.collection('stock').updateOne(TEA, { $set: { sold: stock?.['sold'] + 1 } })
    }),
  async Mongoose({ url }, ran) {
    const mongoose = new Mongoose()
    const connection = await joinMongoose(mongoose).openUri(url)
    onTestFinished(() => connection.close())
    const Stock = mongoose.model('Stock', new mongoose.Schema({ sku: String, sold: Number }), 'stock')
    const Order = mongoose.model('Order', new mongoose.Schema({ number: Number, lines: [{ sku: String }] }))
    await Promise.all([Stock.init(), Order.init()])
    return await routeOn(connection.getClient().db() as never, async () => {
      ran()
      const order = await Order.create({ lines: [TEA] })
      order.lines.push(TEA)
      await order.save()
      for (const stock of await Stock.find(TEA)) {
        await order.set('number', stock.sold).save()
        await stock.set('sold', Number(stock.sold) + 1).save()
      }
    })
  },
}

describe.skipIf(sharedMongo === undefined)('a route that reads a hot document before it writes it', () => {
  test.each([
    ['the driver', 1, 'a replica set'],
    ['the driver', 2, 'two shards'],
    ['Mongoose', 1, 'a replica set'],
    ['Mongoose', 2, 'a replica set'],
  ])('waits, with %s and %i store(s) on %s', async (library, stores, shape) => {
    const shop = await mongoShop(shape === 'two shards' ? sharedShards : sharedMongo)
    let runs = 0
    const open = () => SHOPS[library]?.(shop, () => (runs += 1))
    const posts = await Promise.all(Array.from({ length: stores }, async () => await open()))
    const numbers = Array.from({ length: REQUESTS }, (_, index) => index)
    const statuses = await Promise.all(numbers.map(async (at) => await posts[at % stores]?.(at < 2 ? null : undefined)))
    expect([statuses, runs]).toEqual([numbers.map(() => 201), REQUESTS])
    const orders = await shop.db.collection('orders').find().sort('number').toArray()
    expect(orders.map((order) => order['number'])).toEqual(numbers)
    expect(orders.filter((order) => (order['lines']?.length ?? 2) !== 2)).toEqual([])
    // A store keeps its wait list in this collection, and removes it in the background.
    const documents = () => shop.db.collection(OPERATIONS.name).countDocuments()
    await expect.poll(documents, { timeout: 30_000 }).toBe(REQUESTS - 2)
  })

  test('a route that has committed without changing a document reads it side by side', async () => {
    const { db } = await mongoShop(sharedMongo)
    const latch = new Latch()
    let runs = 0
    const post = await routeOn(db, async (tx) => {
      await tx.collection('stock').findOne(TEA)
      runs += 1
      if (runs === 2) await latch.wait()
    })
    await post()
    const held = post()
    await latch.reached
    expect(await post()).toBe(201)
    latch.open()
    expect(await held).toBe(201)
  })
})

describe.skipIf(sharedMongo === undefined)('a route whose write conflicts after other calls', () => {
  /** Another writer changes the stock between `before` and the route's own write. */
  async function conflictAfter(before: Handler) {
    const { db } = await mongoShop(sharedMongo)
    const post = await routeOn(db, async (tx) => {
      await before(tx)
      await outside(() => db.collection('stock').updateOne(TEA, SELL, MAJORITY))
      await tx.collection('stock').updateOne(TEA, SELL)
    })
    const status = await post()
    const { sold } = (await db.collection('stock').findOne()) as Document
    return { status, sold, orders: await db.collection('orders').find().sort('n').toArray() }
  }

  test('commits the documents as they were sent, under the ids that the handler has seen', async () => {
    const expected: Document[] = []
    const ended = await conflictAfter(async (tx) => {
      const orders = tx.collection('orders')
      const order = { n: 1, at: new Date(5), bytes: Buffer.from('a'), lines: [{ ...TEA }] }
      const { insertedId } = await orders.insertOne(order)
      expected.push({ _id: insertedId, n: 1, at: new Date(5), bytes: new Binary(Buffer.from('a')), lines: [TEA] })
      order.at.setTime(6)
      order.bytes.fill(0)
      order.lines.pop()
      const written = await Promise.all([
        orders.insertMany([{ n: 2 }]),
        orders.bulkWrite([{ insertOne: { document: { n: 3 } } }]),
      ])
      expected.push(...written.map(({ insertedIds }, at) => ({ _id: insertedIds[0], n: at + 2 })))
      await orders.find().sort('n').batchSize(2).toArray()
      await orders.findOneAndUpdate({ n: 2 }, { $set: { n: 2 } }, { includeResultMetadata: true })
      await orders.aggregate([{ $count: 'n' }]).toArray()
      await tx.collection('stock').findOne(TEA, { projection: { sku: 1 } })
    })
    expect(ended).toEqual({ status: 201, sold: 2, orders: expected })
  })

  test.each<[string, Handler]>([
    ['a read that is no longer true', (tx) => tx.collection('stock').findOne(TEA)],
    ['a list that is no longer true', (tx) => tx.collection('stock').find({ sold: 0 }).toArray()],
    ['a count that is no longer true', (tx) => tx.collection('stock').countDocuments({ sold: 0 })],
    ['a cursor that it has read one by one', (tx) => tx.collection('stock').find().next()],
    ['a cursor with map', (tx) => tx.collection('stock').find().map(String).toArray()],
    [
      'an upsert whose id the server chose',
      (tx) => tx.collection('orders').updateOne({ n: 2 }, SELL, { upsert: true }),
    ],
    ['too many bytes', (tx) => tx.collection('orders').insertOne({ note: 'a'.repeat(1024 * 1024) })],
    [
      'too many calls',
      (tx) => Promise.all(Array.from({ length: JOURNAL_CALLS_MAX }, () => tx.collection('orders').insertOne({}))),
    ],
  ])('responds 503 and writes nothing after %s', async (_, before) => {
    const ended = await conflictAfter((tx) =>
      tx
        .collection('orders')
        .insertOne({ n: 1 })
        .then(() => before(tx)),
    )
    expect(ended).toEqual({ status: 503, sold: 1, orders: [] })
  })

  test('results differ if a value or its type does', () => {
    const id = new ObjectId()
    const long = (last: string) => Buffer.from(`${'a'.repeat(20_000)}${last}`)
    const values = [
      [id, id.toHexString(), new ObjectId(), 1, '1', null, 'null', Number.NaN, [], {}, [[]], { a: 1 }, { b: 1 }],
      [new Date(1), new Date(2), /a/, /b/, Long.fromNumber(1), Long.fromNumber(2)],
      [
        new Decimal128('1.0'),
        new Decimal128('1.1'),
        long('a'),
        long('b'),
        new Binary(long('a')),
        new Binary(long('b')),
      ],
    ].flat()
    expect(new Set(values.map((value) => textOf({ value }))).size).toBe(values.length)
  })
})
