/** The filter belongs to the process, so the order of these tests matters. */
import { randomUUID } from 'node:crypto'
import { Mongoose } from 'mongoose'
import { describe, expect, onTestFinished, test } from 'vitest'
import { onceOf } from '../../../../src/adapters/frameworks/express/index.ts'
import { joinMongoose, mongodb, outside } from '../../../../src/adapters/stores/mongodb/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { nextTurn } from '../../../../src/shared/fake-timer-safe-waits.ts'
import { eventually } from '../../../support/eventually.ts'
import { reusedDatabase, sharedMongo } from '../../../support/mongodb.ts'
import { guardedRoutes } from '../../../support/scenes/guarded-routes.ts'
import { ORDER } from '../../../support/scenes/mongodb-shop.ts'

const emit = (): unknown => Reflect.get(process, 'emit')

/** Takes the place of the test runner's listener. */
function unhandledRejections(): unknown[] {
  const heard: unknown[] = []
  const others = process.listeners('unhandledRejection')
  process.removeAllListeners('unhandledRejection').on('unhandledRejection', (error) => heard.push(error))
  onTestFinished(() => {
    process.removeAllListeners('unhandledRejection')
    for (const listener of others) process.on('unhandledRejection', listener)
  })
  return heard
}

async function application(joins = true) {
  const mongoose = await new Mongoose().connect((await reusedDatabase(sharedMongo)).url)
  onTestFinished(() => mongoose.disconnect())
  const warnings: string[] = []
  const once = createOnce({
    store: mongodb(joins ? joinMongoose(mongoose) : mongoose.connection, { answerTimeoutMs: 60_000 }),
    onEvent: (event) => {
      if (event.event === 'warning' && event.code === 'call-not-awaited') warnings.push(event.message)
    },
  })
  const validate = async (): Promise<boolean> => (await Item.countDocuments()) > 0
  const Item = mongoose.model('Item', new mongoose.Schema({ sold: Number }))
  const Review = mongoose.model('Review', new mongoose.Schema({ text: { type: String, validate } }))
  const [item] = await Promise.all([Item.create({ sold: 0 }), Item.init(), Review.init()])
  const { route } = await guardedRoutes(once)
  const sell = () => Item.updateOne({}, { $inc: { sold: 1 } }).exec()
  /** Posts to a handler whose next write of the item conflicts, and which ignores the rejection of `task`. */
  async function forget(task: (sellInTx: () => Promise<unknown>) => Promise<unknown>): Promise<number> {
    const { status } = await route(async (req, res) => {
      const items = onceOf(once, req).tx.collection('items')
      await items.distinct('sold')
      await outside(sell)
      void task(() => items.updateOne({}, { $inc: { sold: 1 } })).finally(() => res.end())
    })()
    await nextTurn()
    return status
  }
  const mail = once.define('mail', { handler: () => {} })
  return { mongoose, once, Item, Review, item, mail, route, sell, forget, warnings, heard: unhandledRejections() }
}

type Application = Awaited<ReturnType<typeof application>>

const AFTER_CONFLICT: [string, string, (shop: Application) => Promise<unknown>][] = [
  ['a query', 'items.find', ({ Item }) => Item.find().exec()],
  ['a cursor', 'items.find', ({ Item }) => Item.find().cursor().eachAsync(String)],
  ['a bulk write', 'items.insertMany', ({ Item }) => Item.insertMany([{}])],
  ['a validator', 'items.countDocuments', ({ Review }) => Review.create({ text: 'good' })],
  ['an own transaction', 'items.updateOne', ({ mongoose, sell }) => mongoose.connection.transaction(sell)],
  [
    'a wrapped error',
    'items.updateOne',
    ({ sell }) => sell().catch((cause) => Promise.reject(new Error('no', { cause }))),
  ],
  ['start', 'job', ({ mail }) => mail.start({ scope: 'shop', key: randomUUID(), payload: null })],
]

describe.skipIf(sharedMongo === undefined)('calls that are not awaited', () => {
  test('without joinMongoose no filter is installed', async () => {
    const before = emit()
    const { forget, heard } = await application(false)
    await forget((sellInTx) => sellInTx())
    expect([emit(), heard.length]).toEqual([before, 1])
  })

  test('a conflict ends only its request, with one warning, and the first one installs the filter', async () => {
    const before = emit()
    const { forget, sell, heard, warnings } = await application()
    expect([await forget(async () => {}), emit()]).toEqual([200, before])
    expect([await forget(sell), await forget((sellInTx) => sellInTx())]).toEqual([503, 503])
    expect([heard, warnings]).toEqual([[], [expect.stringContaining('(items.updateOne)')]])
  })

  test.for(AFTER_CONFLICT)("%s that fails after another call's conflict is named", async ([, name, task]) => {
    const shop = await application()
    expect(await shop.forget(() => shop.sell().catch(() => task(shop)))).toBe(503)
    expect([shop.heard, shop.warnings]).toEqual([[], [expect.stringContaining(name)]])
  })

  test('a write that is refused after a 500 gets the warning', async () => {
    const { route, sell, heard, warnings } = await application()
    await route((_, res) => {
      void new Promise((resolve) => res.on('finish', resolve)).then(sell)
      res.status(500).end()
    })()
    await eventually('the write has failed', () => heard.length + warnings.length > 0)
    expect(heard).toEqual([])
  })

  test("the application's own errors stay unhandled, and so does the failure of a whole operation", async () => {
    const { once, Item, item, forget, sell, heard, warnings } = await application()
    await forget(() => Item.create({ _id: item._id }))
    await forget(() => sell().catch(() => JSON.parse('{')))
    void once.transaction(ORDER, () => Item.aggregate([{ $out: 'copy' }]).exec())
    await eventually('all have failed', () => heard.length + warnings.length === 3)
    expect(heard).toMatchObject([{ code: 11000 }, { name: 'SyntaxError' }, { code: 'NOT_A_TRANSACTION' }])
  })

  test('filterRejections: false turns the filter off, also for a later joinMongoose', async () => {
    joinMongoose(new Mongoose(), { filterRejections: false })
    const { forget, sell, heard, warnings } = await application()
    await forget(sell)
    expect([heard, warnings]).toMatchObject([[{ code: 112 }], []])
  })
})
