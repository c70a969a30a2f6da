/** Two mongos and a strict client. Another process stores an order through the first, and each kind of handler then pays it. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { idempotency, webhook } from '../../../../src/adapters/frameworks/fetch/index.ts'
import { mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { stripe } from '../../../../src/adapters/webhooks/index.ts'
import { createOnce, isOnceError, rejected, type Warning } from '../../../../src/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { openDatabase, STRICT, type TestDatabase } from '../../../support/mongodb.ts'
import type { ShopTx } from '../../../support/scenes/mongodb-shop.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { type MongoDeployment, startMongo } from '../../../support/services/mongodb.ts'

type Order = { _id: string; paid?: number }
type Pay = (tx: ShopTx, id: string) => Promise<boolean>

const KINDS = ['route', 'webhook', 'transaction', 'step', 'consumer'] as const
const PAID = { $inc: { paid: 1 } }
const update: Pay = async (tx, _id) =>
  (await tx.collection<Order>('orders').updateOne({ _id }, PAID)).matchedCount === 1

describe.skipIf(installedServer('mongodb') === undefined)('two routers of MongoDB', () => {
  let deployment: MongoDeployment
  let first: TestDatabase
  let both: TestDatabase
  beforeAll(async () => {
    deployment = await startMongo('sharded')
    first = await openDatabase(deployment.url)
    const url = `mongodb://${new URL(deployment.url).host},${new URL(await deployment.addRouter()).host}/`
    // The driver then picks a router for each command by chance.
    both = await openDatabase(url, { ...STRICT, localThresholdMS: 60_000 }, first.db.databaseName)
    await mongodb(both.db, { answerTimeoutMs: 60_000 }).migrate()
    await both.db.createCollection('orders')
  }, 300_000)
  afterAll(async () => {
    await Promise.all([first.client.close(), both.client.close()])
    await deployment.stop()
  })

  const orders = () => first.db.collection<Order>('orders', { writeConcern: { w: 'majority' } })
  const place = async (_id: string = randomUUID()) => (await orders().insertOne({ _id })).insertedId
  // Unlike a read, a write waits for a transaction that is still prepared on the order's shard.
  const paid = async (_id: string) =>
    (await orders().findOneAndUpdate({ _id }, { $currentDate: { seenAt: true } } as object))?.paid

  /** Each kind resolves to a status. */
  function shop(pay: Pay = update) {
    const codes: string[] = []
    const store = mongodb(both.db, { answerTimeoutMs: 60_000 })
    const once = createOnce({ store, onEvent: ({ code }: Warning) => codes.push(code) })
    onTestFinished(() => once.stop())
    const route = idempotency(once, { scope: () => 'shop', operation: 'pay' }, async (request, { tx }) => {
      return new Response(null, { status: (await pay(tx, await request.text())) ? 200 : 404 })
    })
    const from = stripe({ secrets: 'whsec_tea' })
    const hook = webhook(once, { from, scope: 'shop' }, async ({ id }, { tx }) => void (await pay(tx, id)))
    const inbox = once.inbox({ name: 'pay', handle: async ({ tx, message }) => void (await pay(tx, message.id)) })
    const named = (key: string) => ({ scope: 'shop', key, payload: null })
    const statusOf = (call: Promise<unknown>) =>
      call.then(
        () => 200,
        (error: unknown) => (isOnceError(error, 'STORE_UNAVAILABLE') ? 503 : error),
      )
    const post = async (to: typeof hook | typeof route, init: RequestInit) =>
      (await to(new Request('http://127.0.0.1/pay', init))).status
    const kinds = {
      route: (id: string) => post(route, { method: 'POST', headers: { 'idempotency-key': id }, body: id }),
      webhook: (id: string) => post(hook, from.sign({ id, type: 'charge.succeeded' })),
      transaction: (id: string) =>
        statusOf(once.transaction(named(id), async ({ tx }) => (await pay(tx, id)) || rejected({ code: 'UNKNOWN' }))),
      step: (id: string) => statusOf(once.run(named(id), (op) => op.transaction('pay', ({ tx }) => pay(tx, id)))),
      consumer: (id: string) => statusOf(inbox.receive({ id, type: 'paid', body: '{}' })),
    }
    return { once, codes, kinds, named }
  }

  /** The shard still serves transactions, so that no test depends on the shard of its key. */
  async function silence(how: object = { errorCode: 8 }): Promise<() => Promise<void>> {
    const data = { failCommands: ['listDatabases'], failInternalCommands: true, ...how }
    const set = async (mode: string) =>
      void (await deployment.nodes[1]?.admin({ configureFailPoint: 'failCommand', mode, data }))
    await set('alwaysOn')
    onTestFinished(() => set('off'))
    return () => set('off')
  }

  test('every kind of handler finds an order that was confirmed before it began', async () => {
    const { kinds } = shop()
    for (let round = 0; round < 10; round += 1) {
      for (const kind of KINDS) {
        const id = await place()
        expect([kind, await kinds[kind](id), await paid(id)]).toEqual([kind, 200, 1])
      }
    }
  })

  test('an owner finds the lease that it has just taken through the other router', async () => {
    const { once, named } = shop()
    for (let runs = 0; runs < 30; runs += 1) {
      const result = await once.run(named(randomUUID()), (op) => op.memo('number', () => runs))
      expect(result).toMatchObject({ value: runs })
    }
  })

  test.each(KINDS)(
    'beside a silent shard a %s commits a write, and stores nothing if it misses its order',
    async (kind) => {
      const { kinds, codes } = shop()
      const [known, late] = [await place(), randomUUID()]
      // Both routers have then heard of the known order.
      for (let reads = 0; reads < 30; reads += 1) await both.db.collection('orders').findOne()
      const end = await silence()
      expect([await kinds[kind](known), await kinds[kind](late)]).toEqual([200, 503])
      expect(codes).toContain('shard-silent')
      await end()
      await place(late)
      await eventually('the retry succeeds', async () => (await kinds[kind](late)) === 200)
      expect([await paid(known), await paid(late)]).toEqual([1, 1])
    },
  )

  test.each<[string, Pay]>([
    ['throws', async (tx, id) => (await update(tx, id)) || Promise.reject(new Error('unknown order'))],
    [
      'passes the session itself',
      async ({ session }, _id) =>
        (await both.db.collection<Order>('orders').updateOne({ _id }, PAID, { session })).matchedCount === 1,
    ],
  ])('beside a silent shard a handler that %s is told to retry', async (_, pay) => {
    const { kinds } = shop(pay)
    await silence()
    for (const kind of KINDS) expect([kind, await kinds[kind](randomUUID())]).toEqual([kind, 503])
  })

  test.each<[string, Pay]>([
    ['updateOne', update],
    ['findOne', async (tx, _id) => (await tx.collection<Order>('orders').findOne({ _id })) !== null && update(tx, _id)],
    [
      'find',
      async (tx, _id) => (await tx.collection<Order>('orders').find({ _id }).toArray()).length > 0 && update(tx, _id),
    ],
  ])(
    'beside a silent shard work that logs and then misses an order with %s commits only if there is none',
    async (_, pay) => {
      await both.db.createCollection('log')
      const unseen = new Set<string>()
      const { kinds } = shop(async (tx, id) => {
        await tx.collection('log').insertOne({ id })
        // For the store, this is the same as an earlier write that the snapshot lacks.
        if (unseen.delete(id)) await place(id)
        await pay(tx, id)
        return true
      })
      await silence()
      for (const kind of KINDS) {
        const [unknown, missed] = [randomUUID(), randomUUID()]
        unseen.add(missed)
        expect([kind, await kinds[kind](unknown), await kinds[kind](missed)]).toEqual([kind, 200, 503])
        expect(await both.db.collection('log').countDocuments({ id: missed })).toBe(0)
        await eventually('the retry succeeds', async () => (await kinds[kind](missed)) === 200)
        expect(await paid(missed)).toBe(1)
      }
    },
  )

  test('doctor names an idle transaction once, although it is open on both shards', async () => {
    const spread = first.db.collection('spread')
    await first.client.db('admin').command({ shardCollection: spread.namespace, key: { _id: 'hashed' } })
    const session = first.client.startSession()
    onTestFinished(() => session.endSession())
    session.startTransaction()
    await spread.updateMany({}, PAID, { session })
    const check = (await mongodb(both.db).checks?.())?.find(({ name }) => name === 'transactions')
    await expect
      .poll(() => check?.run(), { timeout: 45_000, interval: 1_000 })
      .toEqual([expect.objectContaining({ fact: expect.stringContaining(String(session.id?.id.toUUID())) })])
  }, 90_000)

  test('a listener keeps an event whose order it misses beside a silent shard, and uses up no attempt', async () => {
    const { once, named } = shop()
    const id = randomUUID()
    let runs = 0
    const handle = async ({ tx }: { tx: ShopTx }) => {
      await update(tx, id)
      runs += 1
    }
    await once.listen({ sales: { topics: ['paid.v1'], attemptsMax: 1, handle } })
    const end = await silence()
    await once.transaction(named(id), async ({ outbox }) => void (await outbox.add({ topic: 'paid.v1', payload: {} })))
    await eventually('the listener has run twice', () => runs >= 2)
    await place(id)
    await end()
    await eventually('the order is paid', async () => (await paid(id)) === 1)
  })

  test('a shard that hangs does not hold up the start of a job, and a cancel does not report notFound', async () => {
    const { once, named, codes } = shop()
    const kind = once.define('ship', { handler: () => {} })
    await silence({ blockConnection: true, blockTimeMS: 10_000 })
    const started = await once.transaction(named(randomUUID()), () => kind.start(named(randomUUID())))
    expect(started.value).toBe('started')
    expect(codes).toContain('shard-silent')
    await expect(kind.cancel(named(randomUUID()))).rejects.toThrow(/is silent/)
  })
})
