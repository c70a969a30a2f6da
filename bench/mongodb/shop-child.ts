/**
 * One process of the shop of ./shop.ts: Express and Mongoose. It loads a cart by an aggregation, and takes the stock with `bulkWrite`.
 *
 * @module
 */

import type { AddressInfo } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import express, { type Request, type RequestHandler } from 'express'
import mongoose, { Schema } from 'mongoose'
import type * as ExpressAdapter from '../../src/adapters/frameworks/express/index.ts'
import type * as MongoAdapter from '../../src/adapters/stores/mongodb/index.ts'
import { core, DIST } from '../subject.ts'

const { idempotency }: typeof ExpressAdapter = await import(new URL('frameworks/express/index.js', DIST).href)
const { joinMongoose, mongodb }: typeof MongoAdapter = await import(new URL('stores/mongodb/index.js', DIST).href)

const [url = '', way] = process.argv.slice(2)
/** The call that opens a payment at the provider. */
const PROVIDER_MS = 50

const line = new Schema({ productId: Schema.Types.ObjectId, quantity: Number })
const Product = mongoose.model('Product', new Schema({ cents: Number, stock: Number }, { timestamps: true }))
const Cart = mongoose.model('Cart', new Schema({ owner: { type: String, index: true }, items: [line] }))
const Order = mongoose.model('Order', new Schema({ owner: String, cents: Number, items: [line], isPaid: Boolean }))

interface Loaded {
  readonly cents: number
  readonly items: readonly { readonly product: { readonly _id: mongoose.Types.ObjectId }; readonly quantity: number }[]
}

async function cartOf(owner: string): Promise<Loaded> {
  const [cart] = await Cart.aggregate<Loaded>([
    { $match: { owner } },
    { $unwind: '$items' },
    { $lookup: { from: 'products', localField: 'items.productId', foreignField: '_id', as: 'found' } },
    { $project: { product: { $first: '$found' }, quantity: '$items.quantity' } },
    {
      $group: {
        _id: '$_id',
        items: { $push: '$$ROOT' },
        cents: { $sum: { $multiply: ['$product.cents', '$quantity'] } },
      },
    },
  ])
  return cart ?? { cents: 0, items: [] }
}

const ownerOf = (request: Request) => String(request.params['owner'])
const once = way === 'guarded' ? core.createOnce({ store: mongodb(joinMongoose(mongoose)) }) : undefined
const guard = (): RequestHandler[] => (once === undefined ? [] : [idempotency(once, { scope: ownerOf })])
await mongoose.connect(url)
await Promise.all([once?.migrate(), Product.init(), Cart.init(), Order.init()])

const app = express().use(express.json())
app.post('/:owner/cart', ...guard(), async (request, response) => {
  const product = await Product.findById(request.body.productId).orFail()
  const cart = await Cart.findOne({ owner: ownerOf(request) }).orFail()
  cart.items.push({ productId: product._id, quantity: 1 })
  await cart.save()
  response.json(await cartOf(ownerOf(request)))
})
app.post('/:owner/orders', ...guard(), async (request, response) => {
  const cart = await Cart.findOne({ owner: ownerOf(request) }).orFail()
  const { cents } = await cartOf(ownerOf(request))
  await sleep(PROVIDER_MS)
  response.json(await Order.create({ owner: ownerOf(request), cents, items: cart.items }))
})
app.post('/:owner/payments', ...guard(), async (request, response) => {
  const order = await Order.findByIdAndUpdate(request.body.orderId, { isPaid: true }).orFail()
  const cart = await Cart.findOne({ owner: ownerOf(request) }).orFail()
  const { items } = await cartOf(ownerOf(request))
  await Product.bulkWrite(
    items.map(({ product, quantity }) => ({
      updateOne: { filter: { _id: product._id }, update: { $inc: { stock: -quantity } } },
    })),
  )
  await cart.set('items', []).save()
  response.json(order)
})
const server = app.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port))
