/** Consumers, `once.inbox` and chunks of the public API on MongoDB. */
import { randomUUID } from 'node:crypto'
import type { Db } from 'mongodb'
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { QUARANTINE, WAITING } from '../../../../src/adapters/stores/mongodb/inbox/documents.ts'
import { type MongoTx, mongodb } from '../../../../src/adapters/stores/mongodb/index.ts'
import { type BrokerDelivery, createOnce, type LiveMessageContext, unprocessable } from '../../../../src/index.ts'
import { memoryBroker } from '../../../../tools/memory/broker/index.ts'
import { eventually } from '../../../support/eventually.ts'
import { openDatabase, ownCollections, sharedMongo, type TestDatabase } from '../../../support/mongodb.ts'
import { keyOf } from '../../../support/scenes/card.ts'
import { consume } from '../../../support/scenes/consume.ts'

type Context = Pick<LiveMessageContext<MongoTx<Db>>, 'tx' | 'message'>

const ACT = { actor: 'ann', reason: 'ticket 7', override: false }
const KEYS = { encryption: { current: 'k1', keys: { k1: keyOf(1) } }, secrets: { current: 's', keys: { s: keyOf(9) } } }

let database: TestDatabase
let db: Db

const write = ({ tx, message }: Context) => tx.collection('seen').insertOne({ value: message.body })
const seen = async () => (await db.collection('seen').find().toArray()).map((document) => document['value'])
const count = (name: string) => db.collection(name).countDocuments()

describe.skipIf(sharedMongo === undefined)('on MongoDB', () => {
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    db = database.db
    await mongodb(db).migrate()
    await db.createCollection('seen')
  })
  afterEach(async () => {
    for (const name of [...(await ownCollections(db)), 'seen']) await db.collection(name).deleteMany({})
  })
  afterAll(() => database.close())

  const plain = () => createOnce({ store: mongodb(db), quiet: true })

  describe.each([
    ['without encryption', {}],
    ['with encryption', KEYS],
  ])('%s', (_name, keys) => {
    const app = () => createOnce({ store: mongodb(db), quiet: true, ...keys })

    test('I8, I9: a consumer applies each message once, in the order of its key, although handlers fail', async () => {
      const failed = new Set<unknown>()
      const run = await consume(app(), {
        orderBy: true,
        pollMs: 100,
        async handle(context) {
          await write(context)
          const number = Number(context.message.body)
          if (number % 5 === 0 && failed.size < failed.add(number).size) throw new Error('not yet')
        },
      })
      const messages = Array.from({ length: 12 }, (_, n) => ({
        id: `m${n}`,
        payload: `${n}`,
        orderingKey: `k${n % 3}`,
      }))
      await run.deliver(...messages, ...messages)
      await eventually('no message waits', async () => (await count(WAITING.name)) === 0)
      const numbers = await seen()
      for (const key of [0, 1, 2])
        expect(numbers.filter((n) => n % 3 === key)).toEqual([0, 3, 6, 9].map((n) => n + key))
      expect(await count(QUARANTINE.name)).toBe(0)
    })

    test('R34, R45: an inbox keeps a failing message, quarantines it, and applies it after a redrive', async () => {
      let isMended = false
      const inbox = app().inbox({
        name: 'billing',
        whenFailed: 'store',
        attemptsMax: 2,
        backoff: { minMs: 1, maxMs: 1 },
        async handle(context) {
          await write(context)
          if (!isMended) throw new Error('broken')
        },
      })
      const message = { id: 'm1', body: { card: '4242-4242' } }
      expect(await inbox.receive(message)).toEqual({ outcome: 'waiting' })
      await eventually('it is quarantined', () => inbox.drain().then(async () => (await count(QUARANTINE.name)) === 1))
      const [entry] = await db.collection(QUARANTINE.name).find({}, { promoteBuffers: true }).toArray()
      expect(String(entry?.['body']).includes('4242-4242')).toBe(keys !== KEYS)
      isMended = true
      expect(await mongodb(db).inbox.redrive([String(entry?._id)], ACT)).toEqual(['redriven'])
      await inbox.drain()
      expect(await inbox.receive(message)).toEqual({ outcome: 'duplicate' })
      expect(await inbox.receive({ ...message, body: { card: 'other' } })).toEqual({ outcome: 'quarantined' })
      expect(await seen()).toEqual([message.body])
    })

    test('R65: a duplicate request gets the first result', async () => {
      const broker = memoryBroker()
      broker.queue('answers', { topics: [] })
      const replies: string[] = []
      const onDelivery = ({ body }: BrokerDelivery) => void replies.push(Buffer.from(body).toString())
      await broker.source('answers').subscribe({ prefetch: 10, onDelivery }, AbortSignal.timeout(60_000))
      let number = 0
      const run = await consume(app(), { replies: true, handle: () => ({ number: ++number }) }, broker)
      for (const correlationId of ['a', 'b']) await run.deliver({ id: 'm1', replyTo: 'answers', correlationId })
      await eventually('both replies', () => replies.length === 2)
      expect(replies).toEqual(['{"number":1}', '{"number":1}'])
    })
  })

  test('R30: batches apply each message once, and a bad one goes to quarantine alone', async () => {
    const run = await consume(plain(), {
      async handleBatch({ tx, messages }) {
        await tx.collection('seen').insertMany(messages.map(({ body }) => ({ value: body })))
        if (messages.some(({ body }) => body === 7)) throw unprocessable('seven')
      },
    })
    const messages = Array.from({ length: 60 }, (_, n) => ({ id: `m${n}`, payload: `${n}` }))
    await run.deliver(...messages.slice(0, 40))
    await run.deliver(...messages.slice(20))
    await run.consumer.drain()
    expect((await seen()).sort((a, b) => a - b)).toEqual([...messages.keys()].filter((n) => n !== 7))
    expect(await count(QUARANTINE.name)).toBe(1)
  })

  test('R35: handlers of one entity wait for each other, and the highest version wins', async () => {
    const run = await consume(plain(), {
      attemptsMax: 1,
      async handle({ tx, message, ifNewer }) {
        if (!(await ifNewer('order-1', Number(message.body)))) return
        await tx.collection('seen').updateOne({}, { $set: { value: message.body } }, { upsert: true })
      },
    })
    await run.deliver(...[3, 9, 1, 12, 5, 2, 11, 4, 10, 6].map((version) => ({ payload: `${version}` })))
    expect([await seen(), await count(QUARANTINE.name)]).toEqual([[12], 0])
  })

  test('R34: a message larger than a document waits, is quarantined and is redriven byte for byte', async () => {
    const body = Buffer.alloc(17 * 1024 * 1024, 'abcdefg')
    const matches: boolean[] = []
    const inbox = plain().inbox({
      name: 'files',
      decode: 'bytes',
      whenFailed: 'store',
      attemptsMax: 2,
      backoff: { minMs: 1, maxMs: 1 },
      handle({ message }) {
        if (matches.push(body.equals(message.body as Uint8Array)) < 3) throw new Error('not yet')
      },
    })
    expect(await inbox.receive({ id: 'm1', body })).toEqual({ outcome: 'waiting' })
    await eventually('it is quarantined', () => inbox.drain().then(async () => (await count(QUARANTINE.name)) === 1))
    const store = mongodb(db).inbox
    await store.redrive(
      (await store.listQuarantine({ limit: 1 })).map(({ id }) => id),
      ACT,
    )
    await inbox.drain()
    expect(matches).toEqual([true, true, true])
  })

  describe('alreadyDone', () => {
    beforeAll(async () => {
      await db.collection('payments').createIndex({ 'order.id': 1 }, { name: 'once', unique: true })
      await db.collection('payments').createIndex({ at: 1 }, { name: 'plain' })
      await db.collection('receipts').createIndex({ number: 1 }, { name: 'once', unique: true })
      await db.collection('names').createIndex({ name: 1 }, { name: 'once', unique: true, collation: { locale: 'en' } })
    })
    const inboxOf = (constraint: string, handle: (context: Context) => unknown) =>
      plain().inbox({ name: 'billing', alreadyDone: { constraint }, handle })

    test.each(['insertOne', 'insertMany'])('R32: the named index makes a repeated %s a duplicate', async (method) => {
      const inbox = inboxOf('payments.once', ({ tx, message }) => {
        const [payments, payment] = [tx.collection('payments'), { order: { id: message.id } }]
        return method === 'insertOne' ? payments.insertOne(payment) : payments.insertMany([payment])
      })
      const message = { id: randomUUID(), body: {} }
      expect([await inbox.receive(message), await inbox.receive(message)]).toEqual([
        { outcome: 'applied' },
        { outcome: 'duplicate' },
      ])
    })

    test('R32: an index of the same name in another collection is a failure, and so is a key that was never committed', async () => {
      await db.collection('receipts').insertOne({ number: 1 })
      const other = inboxOf('payments.once', ({ tx }) => tx.collection('receipts').insertOne({ number: 1 }))
      await expect(other.receive({ id: 'm1', body: {} })).rejects.toMatchObject({ code: 11000 })
      const twice = inboxOf('receipts.once', ({ tx }) =>
        tx.collection('receipts').insertMany([{ number: 2 }, { number: 2 }]),
      )
      await expect(twice.receive({ id: 'm2', body: {} })).rejects.toMatchObject({ code: 11000 })
    })

    test.each([
      ['once', 'write "collection.once"'],
      ['payments.plain', 'no valid unique constraint or index "payments.plain"'],
      ['nothing.once', 'no valid unique constraint or index "nothing.once"'],
      ['names.once', 'has a collation'],
    ])('R32: the name %s is refused before a handler runs', async (name, words) => {
      await expect(inboxOf(name, write).receive({ id: 'm1', body: {} })).rejects.toThrow(words)
    })
  })

  test('I8, I9: each listener gets each event once and in the order of its key, and a failing one holds no other up', async () => {
    const once = createOnce({ store: mongodb(db), quiet: true, ...KEYS })
    let isMended = false
    const listener = (name: string) => ({
      topics: ['order.placed'],
      pollMs: 300,
      backoff: { minMs: 300, maxMs: 300 },
      attemptsMax: 1_000,
      async handle({ tx, message }: Context) {
        await tx.collection('seen').insertOne({ value: `${name} ${String(message.body)}` })
        if (name === 'mail' && !isMended) throw new Error('broken')
      },
    })
    const listening = await once.listen({ stock: listener('stock'), mail: listener('mail') })
    onTestFinished(() => listening.stop())
    const numbers = [1, 2, 3]
    await once.transaction({ scope: 'shop', key: 'k1', payload: null }, ({ outbox }) =>
      outbox.add(numbers.map((payload) => ({ topic: 'order.placed', orderingKey: 'order-1', payload }))),
    )
    await eventually('one listener has all', async () => (await count('seen')) === 3)
    isMended = true
    await eventually('no message waits', async () => (await count(WAITING.name)) === 0)
    expect(await seen()).toEqual(['stock', 'mail'].flatMap((name) => numbers.map((number) => `${name} ${number}`)))
  })

  test('R37: of three processors on one stream each chunk is worked on by one', async () => {
    const stream = { scope: 'etl', name: 'orders', whenInProgress: 'wait' } as const
    const processor = async (once: ReturnType<typeof plain>) => {
      for (let isAdvanced = true; isAdvanced;) {
        const chunk = await once.chunk<number>(stream, async ({ tx, position = 0 }) => {
          if (position >= 8) return undefined
          await tx.collection('seen').insertOne({ value: position })
          return position + 1
        })
        isAdvanced = chunk.advanced
      }
    }
    await Promise.all([plain(), plain(), plain()].map(processor))
    expect(await seen()).toEqual([0, 1, 2, 3, 4, 5, 6, 7])
  })
})
