import { randomUUID } from 'node:crypto'
import { Connection, Mongoose, version } from 'mongoose'
import { describe, expect, onTestFinished, test } from 'vitest'
import { onceOf, webhook } from '../../../../src/adapters/frameworks/express/index.ts'
import { joinMongoose, mongodb, outside } from '../../../../src/adapters/stores/mongodb/index.ts'
import { github } from '../../../../src/adapters/webhooks/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { Latch } from '../../../support/http/latch.ts'
import { githubPost, SECRET } from '../../../support/http/signers.ts'
import { reusedDatabase, sharedMongo } from '../../../support/mongodb.ts'
import { guardedRoutes } from '../../../support/scenes/guarded-routes.ts'
import { ORDER } from '../../../support/scenes/mongodb-shop.ts'

const FAILURE = new Error('the work fails')

/** An application that makes its store and its routes before Mongoose connects. */
async function application() {
  const { url, db } = await reusedDatabase(sharedMongo)
  const mongoose = new Mongoose()
  const warnings: Record<string, string> = {}
  const once = createOnce({
    store: mongodb(joinMongoose(mongoose), { answerTimeoutMs: 60_000 }),
    onEvent: (event) => {
      if (event.event === 'warning') warnings[event.code] = event.message
    },
  })
  const checking = once.check()
  const { ObjectId } = mongoose.Schema.Types
  const Stock = mongoose.model('Stock', new mongoose.Schema({ sku: { type: String, unique: true }, sold: Number }))
  const Order = mongoose.model('Order', new mongoose.Schema({ note: String, stock: { type: ObjectId, ref: 'Stock' } }))
  await mongoose.connect(url)
  onTestFinished(() => mongoose.disconnect())
  await Promise.all([checking, Stock.init(), Order.init()])
  const tea = await Stock.create({ sku: 'tea', sold: 0 })
  const { app, address, route } = await guardedRoutes(once)
  const notes = async () => (await db.collection('orders').find().sort('note').toArray()).map((one) => one['note'])
  return { url, db, mongoose, once, warnings, Stock, Order, tea, app, address, route, notes }
}

describe.skipIf(sharedMongo === undefined)('Mongoose', () => {
  test('a debug logger can print its arguments as JSON', async () => {
    const { mongoose, once, Order } = await application()
    const lines: string[] = []
    mongoose.set('debug', (...call: unknown[]) => void lines.push(JSON.stringify(call)))
    await once.transaction(ORDER, async () => {
      await Order.create({ note: 'a' })
      await Promise.all([Order.find(), Order.aggregate().match({}), Order.find().cursor().next()])
    })
    expect(lines.filter((line) => line.includes('"session":"ClientSession"'))).toHaveLength(4)
  })

  test('models join the transaction without a session, except in outside and on another client', async () => {
    const { url, mongoose, once, Order, Stock, tea, notes } = await application()
    const second = await mongoose.createConnection(url).asPromise()
    const work = async () => {
      const [order] = await Order.create([{ note: 'a', stock: tea._id }, { note: 'b' }])
      await new Order({ note: 'c' }).save()
      await Order.insertMany([{ note: 'd' }])
      await Order.bulkWrite([{ insertOne: { document: { note: 'e' } } }])
      await Order.collection.insertOne({ note: 'f' })
      await Order.collection.initializeOrderedBulkOp().insert({ note: 'g' }).execute()
      await Stock.findByIdAndUpdate(tea._id, { $inc: { sold: 1 } })
      expect(await Order.findById(order?._id).populate('stock')).toMatchObject({ stock: { sold: 1 } })
      const seen = [await Order.find(), await Order.aggregate().match({}), await Order.distinct('note')]
      expect(seen.map(({ length }) => length)).toEqual([7, 7, 7])
      expect(await Order.find().cursor().next()).toMatchObject({ note: 'a' })
      await outside(() => Order.create({ note: 'outside' }))
      await second.collection('orders').insertOne({ note: 'second' })
      throw FAILURE
    }
    await expect(once.transaction(ORDER, work)).rejects.toBe(FAILURE)
    expect(await notes()).toEqual(['outside', 'second'])
    expect(await Stock.findOne()).toMatchObject({ sold: 0 })
  })

  test("the application's own transactions join, and their rollback ends the whole", async () => {
    const { mongoose, once, Order, notes } = await application()
    const write = async () => {
      const session = await mongoose.startSession()
      session.startTransaction()
      await Order.create([{ note: 'a' }], { session })
      await session.commitTransaction()
      await session.endSession()
      await mongoose.connection.transaction(async (outer) => {
        await mongoose.connection.transaction(() => Order.create({ note: 'b' }))
        await new Order({ note: 'c' }).save({ session: outer })
      })
    }
    await expect(once.transaction(ORDER, () => write().then(() => Promise.reject(FAILURE)))).rejects.toBe(FAILURE)
    const undone = () =>
      mongoose.connection.transaction(() => write().then(() => Promise.reject(FAILURE))).catch(String)
    await expect(once.transaction(ORDER, undone)).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
    expect(await notes()).toEqual([])
    await once.transaction(ORDER, write)
    expect(await notes()).toEqual(['a', 'b', 'c'])
  })

  test('a document that keeps tx.session saves by itself after a commit, and not after a rollback', async () => {
    const { once, Stock } = await application()
    const kept: InstanceType<typeof Stock>[] = []
    const load = async ({ tx }: Parameters<Parameters<typeof once.transaction>[1]>[0]) => {
      kept.push(await Stock.findOne().session(tx.session).orFail())
    }
    await once.transaction(ORDER, (context) => load(context).then(() => Promise.reject(FAILURE))).catch(() => {})
    await once.transaction(ORDER, load)
    await expect(kept[0]?.set('sold', 1).save()).rejects.toThrow(
      version.startsWith('7.') ? 'Unable to acquire server session' : 'NOT_A_TRANSACTION',
    )
    await kept[1]?.set('sold', 2).save()
    expect(await Stock.findOne()).toMatchObject({ sold: 2 })
  })

  // Mongoose 7 has neither, and a skipped test would fail the check of versions.
  const newer = 'withSession' in Connection.prototype ? ['bulkWrite and withSession'] : []
  test.for(newer)("a connection's %s join", async () => {
    const { mongoose, once, Order, notes } = await application()
    const work = async () => {
      await mongoose.connection.bulkWrite([{ model: 'Order', name: 'insertOne', document: { note: 'a' } }])
      await mongoose.connection.withSession((session) =>
        session.withTransaction(() => Order.create([{ note: 'b' }], { session })),
      )
      expect(await Order.find()).toHaveLength(2)
      throw FAILURE
    }
    await expect(once.transaction(ORDER, work)).rejects.toBe(FAILURE)
    expect(await notes()).toEqual([])
  })

  test('a call with a callback, as Mongoose 7 makes it, and a query for a secondary join', async () => {
    const { once, Order, notes } = await application()
    const work = async () => {
      const { collection } = Order as unknown as { collection: { bulkWrite(...given: unknown[]): void } }
      await new Promise((resolve) => collection.bulkWrite([{ insertOne: { document: { note: 'c' } } }], {}, resolve))
      expect(await Order.find().read('secondaryPreferred')).toHaveLength(1)
      throw FAILURE
    }
    await expect(once.transaction(ORDER, work)).rejects.toBe(FAILURE)
    expect(await notes()).toEqual([])
  })

  test.each(['save', 'bulkSave'])(
    '%s in a second run inserts a new document again, and refuses one that was loaded before the first',
    async (method) => {
      const { once, Order, Stock, notes } = await application()
      const twice = (key: string, order: InstanceType<typeof Order>) => {
        let runs = 0
        return once.transaction({ ...ORDER, key }, async () => {
          runs += 1
          order.note = key
          await (method === 'save' ? order.save() : Order.bulkSave([order]))
          if (runs === 1) await outside(() => Stock.updateOne({}, { $inc: { sold: 1 } }))
          await Stock.updateOne({}, { $inc: { sold: 1 } })
        })
      }
      const order = new Order()
      await twice('new', order)
      await expect(twice('changed', order)).rejects.toThrow('Load the document inside the callback')
      expect(await notes()).toEqual(['new'])
    },
  )

  test('Mongoose 6 is refused by name, with and without joinMongoose', async () => {
    const { db } = await application()
    expect(() => joinMongoose(Object.create(new Mongoose(), { version: { value: '6.13.0' } }))).toThrow(
      'Mongoose 6.13.0 is too old',
    )
    const connection = {
      db: Object.create(db, { client: { value: undefined } }) as typeof db,
      getClient: () => db.client,
    }
    await expect(mongodb(connection).check()).rejects.toThrow('needs the driver 5.9 or newer')
  })

  test('once.in takes the session of connection.transaction', async () => {
    const { mongoose, once, Order, notes } = await application()
    const answers: unknown[] = []
    const call = () =>
      mongoose.connection.transaction(async (session) => {
        const answer = await once.in(session).claim(ORDER)
        if (answer.kind !== 'claimed') return answers.push(answer.kind)
        await Order.create([{ note: 'a' }], { session })
        return answers.push((await once.in(session).succeed(answer.claim, 'placed')).value)
      })
    await call()
    await call()
    expect([answers.slice(-2), await notes()]).toEqual([['placed', 'replay'], ['a']])
  })
})

describe.skipIf(sharedMongo === undefined)('Express with Mongoose', () => {
  test('concurrent orders wait for a hot document that they write first, with or without a key', async () => {
    const { Order, Stock, route, notes, warnings } = await application()
    const post = route(async (_, res) => {
      await Stock.updateOne({ sku: 'tea' }, { $inc: { sold: 1 } })
      res.status(201).json(await Order.create({ note: 'a' }))
    })
    const keys = [null, null, ...Array.from({ length: 6 }, () => randomUUID())]
    const answers = await Promise.all(keys.map((key) => post(key)))
    expect(answers.map(({ status }) => status)).toEqual(keys.map(() => 201))
    expect(await post(keys[5])).toEqual(answers[5])
    expect([(await notes()).length, (await Stock.findOne())?.sold]).toEqual([8, 8])
    expect(warnings).not.toHaveProperty('nothing-written')
  })

  test("a handler's 400 for a conflict becomes 503, and its 409 for a duplicate key is final", async () => {
    const { Order, Stock, route, notes } = await application()
    let isContended = true
    const post = route(async (_, res) => {
      try {
        await Order.create({ note: 'a' })
        await Stock.findOne()
        if (isContended) await outside(() => Stock.updateOne({}, { $inc: { sold: 1 } }))
        await Stock.updateOne({}, { $inc: { sold: 1 } })
        res.status(201).end()
      } catch {
        res.status(400).end()
      }
    })
    expect(await post(ORDER.key)).toMatchObject({ status: 503 })
    isContended = false
    expect(await post(ORDER.key)).toMatchObject({ status: 201 })
    const add = route((_, res) => Stock.create({ sku: 'tea' }).catch(() => res.status(409).send(randomUUID())))
    const refused = await add(ORDER.key)
    expect([refused.status, await add(ORDER.key), await notes()]).toEqual([409, refused, ['a']])
  })

  test.each([
    [201, ['before', 'late'], 'write-after-commit'],
    [400, [], undefined],
    [500, [], undefined],
  ])('a write after the response %i leaves %j', async (status, left, warning) => {
    const { Order, route, notes, warnings } = await application()
    const latch = new Latch()
    let late: Promise<unknown> | undefined
    const post = route(async (_, res) => {
      await Order.create({ note: 'before' })
      late = latch.wait().then(() => Order.create({ note: 'late' }).catch(String))
      res.status(status).end()
    })
    expect(await post()).toMatchObject({ status })
    latch.open()
    await late
    expect(await notes()).toEqual(left)
    if (warning !== undefined) expect(warnings).toHaveProperty(warning)
  })

  test('calls straight after the response succeed, however many ticks later they start', async () => {
    const { Order, route, notes } = await application()
    const after: Promise<unknown>[] = []
    const post = route((_, res) => {
      res.status(201).end()
      const later = async (ticks: number) => {
        for (let tick = 0; tick < ticks; tick += 1) await Promise.resolve()
        await Promise.all([Order.find(), Order.create({ note: 'a' })])
      }
      after.push(later(after.length))
    })
    for (let count = 0; count < 20; count += 1) await post()
    await Promise.all(after)
    expect(await notes()).toHaveLength(20)
  })

  test('a handler that writes without the session gets the warning nothing-written, with the cure', async () => {
    const { db, once, route, warnings } = await application()
    const write = (joins: boolean) =>
      route(async (req, res) => {
        const options = joins ? { session: onceOf(once, req).tx.session } : {}
        await (joins ? onceOf(once, req).tx : db).collection('orders').insertOne({}, options as never)
        res.status(201).end()
      })()
    await write(true)
    expect(warnings).toEqual({})
    await write(false)
    expect(warnings['nothing-written']).toContain('joinMongoose(mongoose)')
  })

  test('reads do not silence nothing-written, and a write that matches nothing does', async () => {
    const { Stock, route, warnings } = await application()
    await route(async (_, res) => res.json(await Stock.updateOne({ sku: 'jam' }, { sold: 1 })))()
    expect(warnings).toEqual({})
    await route(async (_, res) =>
      res.json([await Stock.findOne(), await Stock.find().cursor().next(), await Stock.aggregate().match({})]),
    )()
    expect(Object.keys(warnings)).toEqual(['nothing-written'])
  })

  test('save() of an unchanged document is not reported as nothing-written, even in the first request', async () => {
    const { Stock, route, warnings } = await application()
    await route(async (_, res) => res.json(await (await Stock.findOne().orFail()).set({ sold: 0 }).save()))()
    expect(warnings).toEqual({})
  })

  test.for(['getClient', 'db'])('a write through %s is refused, and a read is not', async (way) => {
    const { mongoose, once, Order, Stock, warnings } = await application()
    const { connection } = mongoose
    const write = async () => {
      if (way === 'db') await connection.db?.collection('orders').insertOne({})
      else await connection.getClient().withSession(async (session) => void (await Order.create([{}], { session })))
    }
    const work = once.transaction(ORDER, async () => {
      await Stock.insertMany([{ sku: 'jam' }])
      await outside(write)
      await connection.db?.collection('orders').findOne()
      expect(warnings).toEqual({})
      await expect(write()).rejects.toThrow(/orders\.insert.*tx.*joinMongoose.*outside\(\)/)
    })
    await expect(work).rejects.toMatchObject({ code: 'NOT_A_TRANSACTION' })
    expect(await Order.countDocuments()).toBe(1)
  })

  test.for(['connection', 'client'])(
    'a write through a second %s gets a warning, and a read gets none',
    async (way) => {
      const { url, mongoose, once, Order, Stock, warnings } = await application()
      const second = await mongoose.createConnection(url).asPromise()
      const Second = second.model('Order', Order.schema)
      const client = new mongoose.mongo.MongoClient(url)
      onTestFinished(() => client.close())
      const write = async () =>
        void (await (way === 'connection' ? Second.create({}) : client.db().collection('orders').insertOne({})))
      await once.transaction(ORDER, async () => {
        await Stock.insertMany([{ sku: 'jam' }])
        await Second.findOne()
        await outside(write)
        expect(warnings).toEqual({})
        await write()
      })
      expect(warnings['pool-beside-transaction']).toContain('(orders.insertOne) went through a second client')
    },
  )

  test('a success after the rollback of a conflict becomes 503, and a loop that retries ends', async () => {
    const { mongoose, Stock, route } = await application()
    let tries = 0
    const post = route(async (_, res) => {
      const session = await mongoose.startSession()
      await Stock.distinct('sold')
      await outside(() => Stock.updateOne({}, { sold: 1 }))
      for (let isTransient = true; isTransient && tries < 9; tries += 1) {
        const selling = session.withTransaction(() => Stock.updateOne({}, { sold: 2 }, { session }).exec())
        isTransient = await selling.then(
          () => false,
          (error: { code: unknown }) => error.code === 112,
        )
      }
      res.end()
    })
    expect([(await post()).status, tries]).toEqual([503, 2])
  })

  test('the commit waits for a rollback that follows the response, and fails if a transaction stays open', async () => {
    const { mongoose, Order, route, notes, warnings } = await application()
    const post = (note: string) =>
      route(async (_, res) => {
        const session = await mongoose.startSession()
        session.startTransaction()
        await Order.create([{ note }], { session })
        res.end()
        if (note === 'aborted') setImmediate(() => void session.endSession())
      })()
    expect([(await post('aborted')).status, await notes()]).toEqual([500, []])
    expect(Object.values(warnings).join()).toContain('MongoDB has no savepoints')
    expect([(await post('open')).status, await notes()]).toEqual([500, []])
  })

  test('an abandoned transaction on the session of tx fails the work only if it has written', async () => {
    const { once, Order, notes } = await application()
    const abandon = (key: string, use: () => Promise<unknown>) =>
      once.transaction({ ...ORDER, key }, async ({ tx }) => {
        await Order.create({ note: key })
        tx.session.startTransaction()
        await use()
        return null
      })
    await expect(abandon('writes', () => Order.create({ note: 'inner' }))).rejects.toThrow('was still open')
    await abandon('reads', () => Order.findOne().exec())
    expect(await notes()).toEqual(['reads'])
  })

  test.each([
    [201, 'after', ['a', 'b']],
    [400, 'after', []],
    [400, 'before', []],
    [500, 'after', []],
  ])(
    'with the response %i, an own transaction that starts %s it and ends late leaves %j',
    async (status, when, left) => {
      const { mongoose, Order, route, notes } = await application()
      const latch = new Latch()
      let late: Promise<unknown> | undefined
      const post = route(async (_, res) => {
        const session = await mongoose.startSession()
        const begin = async () => {
          session.startTransaction()
          await Order.create([{ note: 'a' }], { session })
        }
        const finish = async () => {
          if (when === 'after') await begin()
          await Order.insertMany([{ note: 'b' }], { session })
          await session.commitTransaction()
        }
        if (when === 'before') await begin()
        late = latch.wait().then(finish).catch(String)
        res.status(status).end()
      })
      await post()
      latch.open()
      await late
      expect(await notes()).toEqual(left)
    },
  )

  test('after a 400, the second half of an own transaction is refused, even if the driver itself writes it', async () => {
    const { mongoose, Order, route, notes } = await application()
    const sessions: Awaited<ReturnType<typeof mongoose.startSession>>[] = []
    const post = route(async (_, res) => {
      const session = await mongoose.startSession()
      session.startTransaction()
      await Order.create([{ note: 'a' }], { session })
      sessions.push(session)
      res.status(400).end()
    })
    await post()
    const [session] = sessions
    const orders = mongoose.connection.getClient().db(mongoose.connection.name).collection(Order.collection.name)
    await expect(orders.insertOne({ note: 'b' }, session && { session })).rejects.toThrow('was not sent')
    await session?.commitTransaction()
    expect(await notes()).toEqual([])
  })

  test('a webhook that is delivered twice writes once', async () => {
    const { app, address, once, Order, notes } = await application()
    const handlers = { 'issues.opened': async () => void (await Order.create({ note: 'issue' })) }
    app.post('/hook', webhook(once, { from: github({ secrets: SECRET }) }, handlers))
    const { headers, body } = githubPost(randomUUID(), 'issues', '{"action":"opened"}')
    const deliver = async () => (await fetch(`${address}/hook`, { method: 'POST', headers, body })).ok
    expect([await deliver(), await deliver(), await notes()]).toEqual([true, true, ['issue']])
  })
})
