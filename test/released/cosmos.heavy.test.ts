/** The containers that the build of a release wrote on the stand-in for Cosmos DB, with data/write-cosmos.mjs. */
import { readFileSync } from 'node:fs'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { idempotency, webhook } from '../../src/adapters/frameworks/fetch/index.ts'
import type { CosmosTx } from '../../src/adapters/stores/cosmos/index.ts'
import { stripe } from '../../src/adapters/webhooks/index.ts'
import type { HandlerOf } from '../../src/domain/inbox/options.ts'
import type { ConsumerEvent, LiveMessageContext } from '../../src/index.ts'
import { memoryBroker } from '../../tools/testing/index.ts'
import { type CosmosDatabase, isRealAccount, openDatabase } from '../support/azure/cosmos/account.ts'
import { loadCosmos } from '../support/frozen/cosmos.ts'
import { firstInCi } from '../support/sized.ts'
import { detailsCase, messageCases, piecesCase } from './messages.cases.ts'
import {
  ACT,
  AGE_MS,
  again,
  brokerWith,
  consumed,
  DAY_MS,
  duplicate,
  type Loaded,
  operation,
  post,
  received,
  relayed,
  scope,
  shopOn,
  TOMBSTONES,
} from './shop.ts'

const partition = () => 'order-7'
const inPartition = (key: string, payload: unknown = null) => ({ ...operation(key, payload), partition: partition() })

const RELEASES = [
  { commit: '21815d9', minor: 3 },
  { commit: 'fb2a5c3', minor: 6 },
  { commit: 'd743236', minor: 7 },
  { commit: '8f26f7a', minor: 4 },
  { commit: 'ef7a131', minor: 5 },
  { commit: '3ea1344', minor: 6 },
]

describe.skipIf(isRealAccount).each(firstInCi(3, RELEASES))('the database of $commit', ({ commit, minor }) => {
  let database: CosmosDatabase
  let loaded: Loaded
  beforeAll(async () => {
    database = await openDatabase({}, 'shop')
    await loadCosmos(database, readFileSync(`test/released/${commit}/data/cosmos.jsonl`, 'utf8'))
    loaded = shopOn(() => database.store({ markInDocument: ['orders'] }), new Date(database.standIn.nowMs()))
    database.standIn.aheadMs += AGE_MS
    await loaded.once.migrate()
  })
  afterAll(async () => {
    await loaded.stop()
    await database.close()
  })

  test('an outcome and a rejection are replayed', async () => {
    const { once } = loaded
    expect(await once.transaction(inPartition('order', { cents: 4200 }), again)).toMatchObject({
      value: { orderId: 7 },
    })
    expect(await once.transaction(inPartition('refused'), again)).toMatchObject({ rejection: 'sold out' })
  })

  test('an encrypted outcome is replayed, and its digests name the field that differs', async () => {
    const pay = (sentAt: number) => loaded.sealed.transaction(inPartition('card', { card: '4242', sentAt }), again)
    expect(await pay(1)).toMatchObject({ value: { card: '4242' } })
    await expect(pay(2)).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED', differences: ['sentAt'] })
  })

  test('a response is replayed', async () => {
    const route = idempotency(loaded.once, { scope, operation: 'POST /orders', partition }, again)
    const response = await route(post('/orders', 'key of the order'))
    expect([response.status, response.headers.get('location'), await response.json()]).toEqual([
      201,
      '/orders/7',
      { orderId: 7 },
    ])
  })

  test('a webhook event is a repeat', async () => {
    const from = stripe({ secrets: 'whsec_test' })
    const request = new Request('http://shop.test/hook', from.sign({ id: 'evt_1', type: 'invoice.paid' }))
    expect((await webhook(loaded.once, { from, partition }, again)(request)).status).toBe(200)
  })

  test.for(['billing', 'sealed'])(
    'the consumer %s skips a marked message, and gets the waiting and the quarantined one',
    async (name) => {
      const once = name === 'sealed' ? loaded.sealed : loaded.once
      expect(await consumed(once, name, { partition })).toEqual([{ id: 'quarantined' }, { id: 'waiting' }])
    },
  )

  test("a mark in the application's document makes a duplicate", async () => {
    const events: string[] = []
    const handle: HandlerOf<LiveMessageContext<CosmosTx>> = ({ tx, message }) => tx.create({ id: message.id })
    const onEvent = ({ event }: ConsumerEvent) => events.push(event)
    await received(brokerWith('orders', duplicate()), 'orders', loaded.once, { partition, handle, onEvent })
    expect(events.filter((event) => event !== 'state')).toEqual(['duplicate'])
  })

  test('a duplicate request gets the stored result of the consumer', async () => {
    const broker = brokerWith('tickets', { ...duplicate(), replyTo: 'replies' })
    broker.queue('replies', { topics: [] })
    await received(broker, 'tickets', loaded.once, { partition, replies: true })
    expect(await received(broker, 'replies')).toMatchObject([{ body: { ticket: 7 } }])
  })

  messageCases(() => loaded, { partition })
  piecesCase(() => loaded, 900_000, { partition })
  if (minor >= 4) detailsCase(() => loaded, { partition })

  test("the relay continues at a killed relay's position, and publishes each unsent message, in order", async () => {
    const { sealed } = loaded
    const tombstones = minor < 4 ? [] : TOMBSTONES
    const unsent = ['at-most-once', 'copied', 'encrypted', 'parked', 'pending', 'quarantined', ...tombstones]
    const broker = memoryBroker()
    broker.queue('all', { topics: [...unsent, 'published', 'discarded'] })
    const { outbox } = await sealed.admin.quarantined()
    await sealed.admin.redriveMessages({ outbox: outbox.map(({ id }) => id) }, ACT)
    expect(await relayed(sealed, broker)).toEqual(tombstones)
    const messages = await received(broker, 'all')
    expect(messages.map(({ type }) => String(type)).sort()).toEqual(unsent)
    expect(messages.find(({ type }) => type === 'encrypted')?.body).toBe('encrypted')
    expect(messages.filter(({ orderingKey }) => orderingKey === 'order-7')).toMatchObject([
      { body: 'parked' },
      { body: 'pending', headers: { tenant: 'acme' } },
    ])
  })

  if (minor < 7) return

  // It stands last, because it moves the clock.
  test('the stored periods show that the service has deleted the marks of a consumer', async () => {
    // This consumer has written no mark since the upgrade.
    const purgedUntilMs = async () => {
      const { inbox } = database.store()
      await inbox.listWaiting({ limit: 1 })
      return await inbox.purgedUntilMs('tickets')
    }
    expect(await purgedUntilMs()).toBe(0)
    database.standIn.aheadMs += 30 * DAY_MS
    expect(await purgedUntilMs()).toBeGreaterThan(loaded.writtenAt.getTime() - AGE_MS)
  })
})
