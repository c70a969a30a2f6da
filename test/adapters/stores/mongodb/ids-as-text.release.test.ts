/** An ObjectId comes back from a payload as a string, which the driver does not cast in a filter. */
import { randomUUID } from 'node:crypto'
import { type Collection, ObjectId } from 'mongodb'
import { Mongoose } from 'mongoose'
import { describe, expect, onTestFinished, test } from 'vitest'
import { joinMongoose, mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { createOnce, type Warning } from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { reusedDatabase, sharedMongo } from '../../../support/mongodb.ts'

type Orders = Collection<{ _id: string; paid?: boolean }>

const ID = new ObjectId()
const HEX = ID.toHexString()
const PAID = { $set: { paid: true } }
const named = <Payload>(payload: Payload) => ({ scope: 'shop', key: randomUUID(), payload })

function listening() {
  const warnings: string[] = []
  const onEvent = ({ code, message }: Warning) => void (code === 'id-as-text' && warnings.push(message))
  const warned = () => eventually('the warning', () => warnings.length > 0).then(() => warnings)
  return { onEvent, warned }
}

async function shop() {
  const { db } = await reusedDatabase(sharedMongo)
  const order = { _id: ID, code: HEX, items: [{ product: ID }], members: { 'ann@shop': ID } }
  await db.collection('orders').insertOne(order, { writeConcern: { w: 'majority' } })
  const { onEvent, warned } = listening()
  const once = createOnce({ store: mongodb(db, { answerTimeoutMs: 60_000 }), onEvent })
  onTestFinished(() => once.stop())
  return { once, warned }
}

describe.skipIf(sharedMongo === undefined)('a string in a filter for ObjectIds', () => {
  test('gets a warning in a job, with the call, the field and the cure, and without the id', async () => {
    const { once, warned } = await shop()
    const kind = once.define('pay', {
      handler: (op, { id }: { id: string }) =>
        op.transaction('pay', async ({ tx }) => {
          await tx.collection<{ _id: string }>('orders').updateOne({ _id: id }, PAID)
        }),
    })
    await kind.start(named({ id: ID as never }))
    await once.worker({ kinds: [kind] }).start()
    const [warning] = await warned()
    expect(warning).toMatch(/orders\.updateOne.*"_id".*new ObjectId\(id\)/)
    expect(warning).not.toContain(HEX)
  })

  test('gets a warning in a listener', async () => {
    const { once, warned } = await shop()
    await once.listen({
      sales: {
        topics: ['paid.v1'],
        handle: async ({ tx, message }) => void (await tx.collection('orders').findOne(message.body as object)),
      },
    })
    await once.transaction(named(null), async ({ outbox }) => {
      await outbox.add({ topic: 'paid.v1', payload: { _id: ID } })
    })
    expect(await warned()).toEqual([expect.stringContaining('orders.findOne')])
  })

  test.each<[string, string, (orders: Orders) => Promise<unknown>]>([
    ['updateOne', '_id', (orders) => orders.updateOne({ _id: HEX }, PAID, { upsert: true })],
    ['find', '_id', (orders) => orders.find({ $or: [{ _id: { $in: [HEX] } }] }).next()],
    ['aggregate', 'items.product', (orders) => orders.aggregate([{ $match: { 'items.product': HEX } }]).toArray()],
    ['distinct', 'items.product', (orders) => orders.distinct('paid', { items: { $elemMatch: { product: HEX } } })],
    ['bulkWrite', '_id', (orders) => orders.bulkWrite([{ deleteOne: { filter: { _id: HEX } } }])],
    ['countDocuments', 'members.*', (orders) => orders.countDocuments({ 'members.ann@shop': HEX })],
  ])('gets a warning in %s that names %s, unlike one for a field of strings', async (method, field, call) => {
    const { once, warned } = await shop()
    await once.transaction(named(null), async ({ tx }) => {
      await tx.collection('orders').findOne({ _id: new ObjectId(HEX), code: HEX })
      await call(tx.collection('orders'))
    })
    expect(await warned()).toEqual([expect.stringContaining(`orders.${method} compares "${field}"`)])
  })

  test('gets a warning with Mongoose only where Mongoose does not cast it', async () => {
    const { url } = await reusedDatabase(sharedMongo)
    const mongoose = new Mongoose()
    const { onEvent, warned } = listening()
    const once = createOnce({ store: mongodb(joinMongoose(mongoose), { answerTimeoutMs: 60_000 }), onEvent })
    await mongoose.connect(url)
    onTestFinished(() => mongoose.disconnect())
    const Order = mongoose.model('Order', new mongoose.Schema({ code: String, paid: Boolean }))
    await Order.create({ _id: HEX, code: HEX })
    await once.transaction(named(null), async () => {
      await Order.updateOne({ _id: HEX, code: HEX }, PAID)
      await Order.aggregate().match({ _id: HEX })
    })
    expect(await warned()).toEqual([expect.stringContaining('orders.aggregate compares "_id"')])
  })
})
