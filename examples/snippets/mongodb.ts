// #region route
import { createOnce } from 'effectively-once'
import { idempotency } from 'effectively-once/express'
import { joinMongoose, mongodb } from 'effectively-once/mongodb'
import express from 'express'
import mongoose from 'mongoose'

const once = createOnce({ store: mongodb(joinMongoose(mongoose)) })
await mongoose.connect(process.env.MONGODB_URL ?? 'mongodb://127.0.0.1:27017/shop')
await once.migrate() // creates the collections effectively_once.*

const Stock = mongoose.model('Stock', new mongoose.Schema({ sku: String, sold: Number }))
const Order = mongoose.model('Order', new mongoose.Schema({ sku: String }))
await Promise.all([Stock.init(), Order.init()])

const app = express()
const guard = idempotency(once, { scope: customerOf }) // the signed-in customer's id
app.post('/orders', express.json(), guard, async (req, res) => {
  const sku = String(req.body.sku)
  await Stock.updateOne({ sku }, { $inc: { sold: 1 } }, { upsert: true })
  res.status(201).json(await Order.create({ sku }))
})
// #endregion
const port = Number(process.env.PORT ?? 3000)
const server = app.listen(port, '127.0.0.1')

for (const attempt of ['first', 'retry']) {
  const { status } = await fetch(`http://127.0.0.1:${port}/orders`, {
    method: 'POST',
    headers: { 'content-type': 'application/json', 'idempotency-key': 'order-7f3a9c21' },
    body: '{"sku":"tea"}',
  })
  console.log(attempt, status, 'orders:', await Order.countDocuments())
}
server.close()
await mongoose.disconnect()

/** In place of your authentication: the id of the signed-in customer. */
function customerOf(_request: unknown) {
  return 'customer-1'
}

// Output:
// first 201 orders: 1
// retry 201 orders: 1
