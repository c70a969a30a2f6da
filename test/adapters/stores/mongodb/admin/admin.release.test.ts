/** The cases of operators' functions that only MongoDB has: conflicts, operators in users' text, pieces and indexes. */
import { randomUUID } from 'node:crypto'
import type { Db } from 'mongodb'
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest'
import { mongodb } from '../../../../../src/adapters/stores/mongodb/index.ts'
import type { Store } from '../../../../../src/contracts/store/store.ts'
import { identify } from '../../../../../src/domain/operation/identity.ts'
import { createOnce, found, type LiveOnce } from '../../../../../src/index.ts'
import { deliveryOf, markOf, quarantineOf, waitingOf } from '../../../../../tools/conformance/store/inbox-setup.ts'
import { ANN, unknownOrder } from '../../../../admin/orders.ts'
import { mongoCellsWith } from '../../../../support/dump.ts'
import { advance, openDatabase, ownCollections, sharedMongo, type TestDatabase } from '../../../../support/mongodb.ts'

const HOUR_MS = 3_600_000

describe.skipIf(sharedMongo === undefined)('MongoDB', () => {
  let database: TestDatabase
  let db: Db
  let store: Store<unknown>
  let once: LiveOnce<unknown>
  const own = (name: string) => db.collection<{ _id: string }>(`effectively_once.${name}`)
  const named = (scope: string | string[], key = 'k') => ({ scope, key, payload: null })
  beforeAll(async () => {
    database = await openDatabase(sharedMongo)
    db = database.db
    store = mongodb(db, { answerTimeoutMs: 60_000 }) as unknown as Store<unknown>
    once = createOnce({ store, quiet: true, outbox: { lanes: 4 } })
    await once.migrate()
  })
  beforeEach(async () => {
    await Promise.all((await ownCollections(db)).map((name) => db.collection(name).deleteMany({})))
  })
  afterAll(() => database.close())

  test("T1: operators and patterns in users' text stay text", async () => {
    const scopes = ['$scope', '.*', 'acme', '{"$ne":null}']
    for (const scope of scopes) {
      await once.transaction(named(scope), ({ outbox }) =>
        outbox.add({ topic: 'paid', orderingKey: scope, payload: null }),
      )
    }
    await store.inbox.wait([waitingOf(markOf('a', { consumer: '$consumer' }))])
    const due = { consumer: '$consumer', owner: randomUUID(), limit: 1, leaseMs: HOUR_MS, headsOnly: false, except: [] }
    await store.inbox.claimDue(due)
    expect((await once.admin.standstills({ of: 'inbox', stillMs: 0 })).standstills).toMatchObject([
      { consumer: '$consumer' },
    ])
    const act = { actor: '$actor', reason: '$$NOW' }
    for (const scope of scopes) {
      const report = await once.admin.erase({ scope, messages: { orderingKey: scope } }, act)
      expect(report, scope).toMatchObject({ operations: 1, left: [{ reason: 'unpublished' }] })
    }
    expect(await own('audit').countDocuments(act)).toBe(scopes.length)
    const { id } = await unknownOrder(once)
    await once.admin.resolve({ id, effect: 'charge' }, found('$token'), act)
    await once.admin.finish({ id }, { job: 'order', payload: '$token' }, act)
    expect(await once.admin.undo({ account: { providerKey: '.*' } }, act)).toBe('notFound')
    expect(await once.admin.undo({ finish: { id } }, act)).toBe('undone')
  })

  test('T7: erase finds the messages of every lane, in pages of any size', async () => {
    await once.transaction(named('acme'), async ({ outbox }) => {
      for (let key = 0; key < 12; key++)
        await outbox.add({ topic: 'paid', orderingKey: `k${key}`, payload: { of: 'ann' } })
    })
    expect((await own('outbox').distinct('lane')).length).toBeGreaterThan(1)
    for (const batchRows of [1, 5, 1_000]) {
      const report = await once.admin.erase({ messages: { field: 'of', value: 'ann' } }, { ...ANN, batchRows })
      expect([report.leftCount, new Set(report.left.map(({ id }) => id)).size]).toEqual([12, 12])
    }
  })

  test('I13: erase passes over a record that another transaction holds, and is complete after it', async () => {
    for (const key of ['a', 'b', 'c']) await once.transaction(named('acme', key), () => `card-${key}`)
    const { id } = identify('acme', 'b')
    const session = database.client.startSession()
    try {
      session.startTransaction()
      await own('operation').updateOne({ _id: id }, { $set: { held: true } }, { session })
      expect(await once.admin.erase({ scope: 'acme' }, ANN)).toMatchObject({
        operations: 2,
        complete: false,
        left: [{ id, reason: 'busy' }],
      })
    } finally {
      await session.endSession()
    }
    expect(await once.admin.erase({ scope: 'acme' }, ANN)).toMatchObject({ operations: 1, complete: true })
    expect(await mongoCellsWith(db, 'card-')).toEqual([])
  })

  test('R41: erase and list refuse a newer document, which may have its data elsewhere', async () => {
    await unknownOrder(once)
    await own('operation').updateMany({}, { $inc: { format: 1 } })
    await expect(once.admin.erase({ scope: 'another' }, ANN)).rejects.toMatchObject({ code: 'SCHEMA_NEWER' })
    await expect(once.admin.standstills({ of: 'operations' })).rejects.toMatchObject({ code: 'SCHEMA_NEWER' })
  })

  test('a message in pieces survives an undone redrive and a purge, and its stray pieces do not', async () => {
    const delivery = deliveryOf({ body: Buffer.alloc(9 * 1024 * 1024, 'x'), orderingKey: 'k' })
    await store.inbox.quarantine([quarantineOf(markOf(), { delivery })])
    const id = (await once.admin.quarantined()).inbox[0]?.id ?? ''
    await once.admin.redriveMessages({ inbox: [id] }, ANN)
    const follower = markOf()
    await store.inbox.wait([waitingOf(follower, { reason: 'behind', delivery: deliveryOf({ orderingKey: 'k' }) })])
    expect(await once.admin.undo({ redrive: { inbox: id } }, ANN)).toBe('undone')
    expect(await own('inbox_waiting').find().toArray()).toMatchObject([{ _id: follower.id, shelf: 'ready' }])
    await advance(db, 2 * HOUR_MS)
    await once.admin.purge({ restMs: 0 })
    expect(Buffer.compare((await store.inbox.readQuarantined(id))?.body ?? Buffer.of(), delivery.body)).toBe(0)
    // As after a crash between the removal of a message and that of its pieces.
    await own('inbox_quarantine').deleteMany({})
    await once.admin.erase({ scope: 'acme' }, ANN)
    expect(await own('inbox_piece').countDocuments()).toBe(0)
  })

  test('erase is not complete while a stray piece is too young to be removed', async () => {
    const delivery = deliveryOf({ body: Buffer.alloc(9 * 1024 * 1024, 'x') })
    await store.inbox.quarantine([quarantineOf(markOf(), { delivery })])
    await own('inbox_quarantine').deleteMany({})
    await expect(once.admin.erase({ scope: 'acme' }, ANN)).rejects.toMatchObject({ code: 'TOO_BUSY' })
    await advance(db, 2 * HOUR_MS)
    expect(await once.admin.erase({ scope: 'acme' }, ANN)).toMatchObject({ complete: true })
    expect(await own('inbox_piece').countDocuments()).toBe(0)
  })

  test.each(['whole', 'call'] as const)(
    'I1: of an undo and a retry at once, at most one succeeds (%s)',
    async (part) => {
      for (let round = 0; round < 8; round++) {
        const order = await unknownOrder(once, `${part}-${round}`)
        await once.admin.resolve(order[part], found('wrong'), ANN)
        const undoing = once.admin.undo({ resolve: order[part] }, ANN)
        // Each round trip lets the undo get one command further.
        for (let roundTrips = 0; roundTrips < round; roundTrips++) await db.command({ ping: 1 })
        const got = await order.retry().then(
          ({ value }) => value,
          () => undefined,
        )
        const answer = await undoing
        expect([answer, got]).not.toEqual(['undone', 'wrong'])
        await once.admin.resolve(order[part], found('right'), ANN)
        expect(await order.retry()).toMatchObject({ value: answer === 'undone' ? 'right' : 'wrong' })
      }
    },
  )

  test('no command of list, show, undo, purge or erase reads more finished records than its page has', async () => {
    const [batchRows, records] = [20, 100]
    await once.transaction(named('acme'), () => null)
    const record = await own('operation').findOne()
    await own('operation').insertMany(Array.from({ length: records }, () => ({ ...record, _id: randomUUID() })))
    const { id, whole } = await unknownOrder(once)
    await once.admin.resolve(whole, found(1), ANN)
    await db.command({ profile: 2 })
    await once.admin.undo({ resolve: whole }, ANN)
    await once.admin.standstills({ stillMs: 0 })
    await once.admin.show({ id })
    await once.admin.purge({ restMs: 0 })
    const report = await once.admin.erase({ scope: 'acme', messages: { orderingKey: 'k' } }, { ...ANN, batchRows })
    await db.command({ profile: 0 })
    expect(report).toMatchObject({ operations: records + 1, complete: true })
    const profile = db.collection('system.profile')
    expect(await profile.countDocuments({ docsExamined: batchRows })).toBeGreaterThan(0)
    expect(await profile.find({ docsExamined: { $gt: 2 * batchRows } }).toArray()).toEqual([])
    await profile.drop()
  })
})
