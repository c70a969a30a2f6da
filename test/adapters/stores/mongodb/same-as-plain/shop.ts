/** The models of a random program, with the options and hooks that it has drawn. */
import { Writable } from 'node:stream'
import { type Model, type Mongoose, version } from 'mongoose'

export const SCHEMA_OPTIONS = {
  majority: { writeConcern: { w: 'majority', j: true, wtimeout: 60_000 } },
  readConcern: { readConcern: { level: 'local' } },
  secondary: { read: 'secondaryPreferred' },
  optimistic: { optimisticConcurrency: true },
  // The `bulkWrite` of Mongoose 7 takes `updatedAt` from the real clock.
  timestamps: { timestamps: { updatedAt: false, currentTime: (): Date => new Date(0) } },
  collation: { collation: { locale: 'en', strength: 2 } },
  versionKey: { versionKey: 'version' },
  unbuffered: { bufferCommands: false },
} as const

export const GLOBAL_OPTIONS: Readonly<Record<string, unknown>> = {
  debug: new Writable({ write: (_chunk, _encoding, done) => done() }),
  maxTimeMS: 60_000,
  runValidators: true,
  strictQuery: true,
  sanitizeFilter: true,
  allowDiskUse: true,
  ...(version.startsWith('7.') ? {} : { transactionAsyncLocalStorage: true }),
}

export const HOOKS = ['validator', 'preSave', 'postSave', 'populate'] as const

export interface Settings {
  readonly schema: readonly (keyof typeof SCHEMA_OPTIONS)[]
  readonly global: readonly string[]
  readonly hooks: readonly (typeof HOOKS)[number][]
}

interface Fields {
  _id: string
  count: number
  tags: string[]
  billTo: string
  shipTo: string
  at: Date
}

export type Models = Readonly<Record<'Item' | 'Order' | 'Gift' | 'Address' | 'Capped' | 'Series', Model<Fields>>>

export function modelsOf(mongoose: Mongoose, { schema, global, hooks }: Settings): Models {
  mongoose.deleteModel(/./)
  for (const [name, value] of Object.entries(GLOBAL_OPTIONS)) {
    mongoose.set(name as 'debug', (global.includes(name) ? value : undefined) as boolean)
  }
  const options: object = Object.assign(
    { autoCreate: false, autoIndex: false },
    ...schema.map((name) => SCHEMA_OPTIONS[name]),
  )
  const address = { type: String, ref: 'Address' }
  const fields = {
    _id: String,
    count: { type: Number, min: 0 },
    tags: [String],
    billTo: address,
    shipTo: address,
    at: Date,
  }
  const newSchema = () => new mongoose.Schema<Fields>(fields, options)
  const model = (name: string, of = newSchema()) => mongoose.model<Fields>(name, of, name.toLowerCase())
  const [Item, Address] = [model('Item'), model('Address')]
  const order = newSchema()
  if (hooks.includes('validator'))
    order.path('billTo').validate(async (_id: string) => (await Address.exists({ _id })) !== null)
  if (hooks.includes('preSave')) {
    order.pre('save', async function () {
      this.count = await Address.countDocuments().session(this.$session())
    })
  }
  if (hooks.includes('postSave')) {
    order.post('save', async (saved) => {
      await Item.updateOne({ _id: 'orders' }, { $inc: { count: 1 } }).session(saved.$session())
    })
  }
  if (hooks.includes('populate')) {
    order.pre('find', function () {
      void this.populate('shipTo')
    })
  }
  const Order = model('Order', order)
  const Gift = Order.discriminator<Fields>('Gift', new mongoose.Schema({ _id: String }))
  return { Item, Address, Order, Gift, Capped: model('Capped'), Series: model('Series') }
}
