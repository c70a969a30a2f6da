import { ChangeFeedStartFrom, CosmosClient } from '@azure/cosmos'
import { describe, expect, type TestContext, test } from 'vitest'
import { type CosmosTx, cosmos } from '../../../../src/adapters/stores/cosmos/index.ts'
import { memoryBroker } from '../../../../tools/testing/index.ts'
import { isRealAccount, openDatabase } from '../../../support/azure/cosmos/account.ts'
import { failure } from '../../../support/azure/cosmos/stand-in.ts'
import { cosmosScene, onceOn } from '../../../support/scenes/cosmos.ts'

const PAY = { scope: 'pay', key: 'k-1', partition: 'o-1', payload: null }

async function open({ onTestFinished }: TestContext, settings: object = {}) {
  const database = await openDatabase(settings)
  onTestFinished(() => database.close())
  return database
}

test('migrate creates the second container once, also from several processes, and a dry run creates nothing', async (context) => {
  const database = await open(context)
  const store = database.store()
  expect(await store.migrate({ dryRun: true })).toMatchObject({
    before: null,
    after: 1,
    steps: [{ name: 'container' }],
  })
  await expect(store.check()).rejects.toThrow(/"once" does not exist.*migrate.*SCHEMA_MISSING/)
  await expect(onceOn(store).transaction(PAY, () => {})).rejects.toMatchObject({ code: 'SCHEMA_MISSING' })
  await Promise.all([database.store().migrate(), database.store().migrate(), database.store().migrate()])
  expect(await store.migrate()).toMatchObject({ before: 1, steps: [] })
  expect(await onceOn(store).transaction(PAY, () => {})).toMatchObject({ replayed: false })
})

test.for<[string, object]>([
  ['no time to live', { defaultTtl: undefined }],
  ['a unique key', { uniqueKeyPolicy: { uniqueKeys: [{ paths: ['/email'] }] } }],
  ['a hierarchical partition key', { partitionKey: { paths: ['/tenant', '/user'], kind: 'MultiHash', version: 2 } }],
  ['the partition key path "/id"', { partitionKey: { paths: ['/id'] } }],
  ['the partition key path "/a/b"', { partitionKey: { paths: ['/a/b'] } }],
  ['the partition key path "/ttl"', { partitionKey: { paths: ['/ttl'] } }],
])('a container with %s is refused', async ([words, settings], context) => {
  const store = (await open(context, settings)).store()
  await expect(store.migrate()).rejects.toThrow(`"orders" has ${words}`)
  await expect(store.check()).rejects.toThrow(`"orders" has ${words}`)
})

test('a container without large partition keys takes 101 bytes', async (context) => {
  const once = onceOn((await open(context, { partitionKey: { paths: ['/orderId'], version: 1 } })).store())
  await once.migrate()
  await once.transaction({ ...PAY, partition: 'x'.repeat(101) }, () => {})
  await expect(once.transaction({ ...PAY, partition: 'x'.repeat(102) }, () => {})).rejects.toThrow('at most 101 bytes')
})

test('wrong arguments are refused by name', async (context) => {
  const { orders, own } = await open(context)
  expect(() => cosmos({} as never, { own, ChangeFeedStartFrom })).toThrow('takes a Container')
  expect(() => cosmos(orders, { own: orders, ChangeFeedStartFrom })).toThrow('own must be a second Container')
  expect(() => cosmos(orders, { own } as never)).toThrow('ChangeFeedStartFrom must be')
  expect(() => cosmos(orders, { own, ChangeFeedStartFrom, markInDocument: 'a' as never })).toThrow('markInDocument')
})

test('jobs, listeners, batches and once.in do not compile, or fail with one sentence', async (context) => {
  const { once } = await cosmosScene(context)
  const broker = memoryBroker()
  broker.queue('orders', { topics: [] })
  const calls = [
    // @ts-expect-error The store has no jobs.
    async () => once.run({ scope: 'a', key: 'k', payload: null }, () => {}),
    // @ts-expect-error The store has no jobs.
    async () => once.worker({ kinds: [] }),
    // @ts-expect-error The store has no progress.
    async () => once.listen({}),
    // @ts-expect-error The store cannot join a transaction.
    async () => once.in({} as CosmosTx),
    async () => once.consumer({ name: 'a', source: broker.source('orders'), partition: () => 'a', handleBatch() {} }),
  ]
  for (const call of calls) await expect(call()).rejects.toThrow('needs a store')
})

describe.skipIf(isRealAccount)('accounts', () => {
  test.for([
    ['several write regions', { hasSeveralWriteRegions: true }],
    ['the consistency Eventual', { consistency: 'Eventual' }],
    ['the consistency ConsistentPrefix', { consistency: 'ConsistentPrefix' }],
  ] as const)('one with %s runs no work, no consumer and no relay', async ([words, account], context) => {
    const { database, another } = await cosmosScene(context)
    Object.assign(database.standIn.account, account)
    const [once, broker] = [another(), memoryBroker()]
    broker.queue('orders', { topics: [] })
    const consumer = once.consumer({ name: 'a', source: broker.source('orders'), partition: () => 'a', handle() {} })
    await expect(database.store().check()).rejects.toThrow(words)
    await expect(once.transaction(PAY, () => expect.unreachable())).rejects.toThrow(words)
    await expect(consumer.start()).rejects.toThrow(words)
    await expect(once.relay({ broker }).start()).rejects.toThrow(words)
  })

  test('reads of a strong account stay strong, also through a client that asks for less', async (context) => {
    const { database, another } = await cosmosScene(context)
    const { connectionString, orders } = database
    const connectionPolicy = { enableEndpointDiscovery: false }
    const client = new CosmosClient({ connectionString, connectionPolicy, consistencyLevel: 'Eventual' })
    const weak = client.database(orders.database.id)
    const reader = onceOn(cosmos(weak.container('orders'), { own: weak.container('once'), ChangeFeedStartFrom }))
    database.standIn.account.consistency = 'Strong'
    database.standIn.container(database.orders).replicaLsn = 0
    await another().transaction(PAY, ({ tx }) => tx.create({ id: 'a' }))
    const seen = await reader.transaction({ ...PAY, key: 'k-2' }, async ({ tx }) => (await tx.read('a'))?.id ?? null)
    expect(seen).toMatchObject({ value: 'a' })
  })

  test('a check that met an outage is repeated by the next call', async (context) => {
    const { database, another } = await cosmosScene(context)
    const once = another()
    database.standIn.next(
      ({ kind }) => kind === 'settings',
      () => failure(503),
    )
    await expect(once.transaction(PAY, () => {})).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' })
    expect(await once.transaction(PAY, () => {})).toMatchObject({ replayed: false })
  })
})
