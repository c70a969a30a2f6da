/** The calls of a random program. */
import type { ClientSession } from 'mongoose'
import type { Models } from './shop.ts'

export interface Given extends Models {
  /** An item, which may not exist. Parallel calls get different ones. */
  readonly _id: string
  /** An unused id. */
  readonly fresh: string
  /** Makes a new object each time, because Mongoose changes it. */
  readonly options: () => { session?: ClientSession }
}

type Calls = Readonly<Record<string, (given: Given) => PromiseLike<unknown>>>

const more = () => ({ $inc: { count: 1 } })
const order = (_id: string) => ({ _id, billTo: 'home', shipTo: 'home' })
const raw = ({ db }: Models['Item']) => db.getClient().db().collection<{ _id: string; count: number }>('item')

export const READS: Calls = {
  findOne: ({ Item, _id, options }) => Item.findById(_id, null, options()),
  lean: ({ Item, _id, options }) => Item.find({ _id }, 'count', options()).lean(),
  count: ({ Item, _id, options }) => Item.countDocuments({ _id }).setOptions(options()),
  distinct: ({ Item, _id, options }) => Item.distinct('tags', { _id }).setOptions(options()),
  orFail: ({ Item, fresh, options }) => Item.findById(fresh, null, options()).orFail(),
  lookup: ({ Order, options }) =>
    Order.aggregate([{ $match: { _id: 'first' } }], options()).lookup({
      from: 'address',
      localField: 'billTo',
      foreignField: '_id',
      as: 'to',
    }),
  populate: ({ Order, options }) => Order.find({ _id: 'first' }, null, options()).populate(['billTo', 'shipTo']),
  populateDocument: async ({ Order, options }) =>
    (await Order.findById('first', null, options()))?.populate(['billTo', 'shipTo']),
  async cursor({ Address, options }) {
    const all: unknown[] = []
    for await (const one of Address.find({}, null, options()).sort('_id').cursor({ batchSize: 1 })) all.push(one)
    return all
  },
  readCapped: ({ Capped }) => Capped.find(),
  estimate: async ({ Address, options }) =>
    options().session !== undefined || (await Address.estimatedDocumentCount().session(null)),
  invalid: ({ Item, fresh, options }) => new Item({ _id: fresh, count: -1 }).save(options()),
  updateNone: ({ Item, fresh, options }) => Item.updateOne({ _id: fresh }, more(), options()),
  takeNone: ({ Item, fresh, options }) => Item.findOneAndUpdate({ _id: fresh }, more(), options()),
  driverRead: async ({ Item, _id, options }) => options().session && (await raw(Item).findOne({ _id }, options())),
}

export const WRITES: Calls = {
  create: ({ Order, fresh, options }) => Order.create([order(fresh)], options()),
  discriminator: ({ Gift, fresh, options }) => new Gift(order(fresh)).save(options()),
  insertMany: ({ Order, fresh, options }) => Order.insertMany([order(fresh), order(`${fresh}b`)], options()),
  updateOne: ({ Item, _id, options }) => Item.updateOne({ _id }, more(), options()),
  updateMany: ({ Item, _id, options }) => Item.updateMany({ _id }, { $push: { tags: 'new' } }, options()),
  upsert: ({ Item, fresh, options }) => Item.findOneAndUpdate({ _id: fresh }, more(), { ...options(), upsert: true }),
  take: ({ Item, _id, options }) => Item.findByIdAndUpdate(_id, more(), options()),
  replace: ({ Item, _id, options }) => Item.replaceOne({ _id }, { count: 7 }, options()),
  remove: ({ Item, _id, options }) => Item.findByIdAndDelete(_id, options()),
  deleteMany: ({ Item, _id, options }) => Item.deleteMany({ _id }, options()),
  bulkWrite: ({ Item, _id, options }) =>
    Item.bulkWrite([{ updateOne: { filter: { _id }, update: more() } }], options()),
  bulkSave: ({ Item, fresh, options }) => Item.bulkSave([new Item({ _id: fresh })], options()),
  save: async ({ Item, _id, fresh, options }) =>
    (await Item.findById(_id, null, options()))?.set('tags', [fresh]).save(),
  eachAsync: ({ Item, _id, options }) =>
    Item.find({ _id }, null, options())
      .cursor()
      .eachAsync((item) => item.$inc('count', 1).save()),
  driverWrite: async ({ Item, _id, options }) =>
    options().session && (await raw(Item).updateOne({ _id }, more(), options())),
}

/** By the words of their row in the guide's table. */
export const REFUSED: Calls = {
  'duplicate key': ({ Address }) => Address.create({ _id: 'home' }),
  capped: ({ Capped, fresh }) => Capped.updateOne({ _id: fresh }, more()),
  'time-series': ({ Series, fresh }) => Series.create({ _id: fresh, at: new Date(0) }),
  $unionWith: ({ Address }) => Address.aggregate([{ $unionWith: 'address' }, { $count: 'all' }]),
  $merge: ({ Address }) => Address.aggregate([{ $merge: { into: 'copy' } }]),
  $out: ({ Address }) => Address.aggregate([{ $out: 'copy' }]),
  explain: ({ Address }) => Address.find().explain().then(Boolean),
}
