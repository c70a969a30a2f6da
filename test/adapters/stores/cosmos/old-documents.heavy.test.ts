/** The package is added to a container that has documents. */
import { describe, expect, type TestContext, test } from 'vitest'
import type { CosmosStore } from '../../../../src/adapters/stores/cosmos/index.ts'
import { isRealAccount } from '../../../support/azure/cosmos/account.ts'
import { failure, type Request } from '../../../support/azure/cosmos/stand-in.ts'
import { cosmosScene } from '../../../support/scenes/cosmos.ts'

const OLD = 50
const isSearch = ({ kind, container }: Request) => kind === 'query' && container === 'orders'
const isFromNow = ({ headers }: Request) => headers['if-none-match'] === '*'

/** As after the `migrate` of 0.3.0, no position is stored. */
async function withOldDocuments(context: TestContext) {
  const { once, database } = await cosmosScene(context)
  const { standIn } = database
  const orders = standIn.container(database.orders)
  orders.addOld(OLD)
  const add = (key: string) =>
    once.transaction({ scope: 'a', key, partition: 'o-1', payload: null }, ({ outbox }) =>
      outbox.add({ topic: 'paid', payload: key }),
    )
  const unsent = async ({ outbox }: CosmosStore = database.store()) =>
    (await outbox.read(0, [], 100, 1e9)).rows.map(({ payload }) => JSON.parse(payload) as string)
  const oldRead = () => {
    const pages = standIn.log.filter(({ kind }) => kind === 'feed').map(({ reply }) => JSON.stringify(reply.body))
    return new Set(pages.join().match(/"id":"old-\d+"/g)).size
  }
  return { database, standIn, orders, add, unsent, oldRead }
}

describe.skipIf(isRealAccount)('old documents', () => {
  test.for(['migrate', 'the first read'])('%s skips them, and later messages are sent', async (first, context) => {
    const { database, add, unsent, oldRead } = await withOldDocuments(context)
    await (first === 'migrate' ? database.store().migrate() : unsent())
    await add('later')
    await database.store().migrate()
    expect([await unsent(), oldRead()]).toEqual([['later'], 1])
  })

  test('a dry run stores no position', async (context) => {
    const { database, standIn } = await withOldDocuments(context)
    await database.store().migrate({ dryRun: true })
    expect(standIn.container(database.own).documents()).toEqual([])
  })

  test('I7: they are read if a message was committed before any position was stored', async (context) => {
    const { database, add, unsent, oldRead } = await withOldDocuments(context)
    await add('earlier')
    await database.store().migrate()
    expect([await unsent(), oldRead()]).toEqual([['earlier'], OLD])
  })

  test.for([
    ['just before the position is taken', isFromNow, 'before'],
    ['just after the search', isSearch, 'after'],
  ] as const)('I7: a message that commits %s is sent', async ([, matches, when], context) => {
    const { database, standIn, orders, add, unsent } = await withOldDocuments(context)
    const range = orders.rangeOf('["o-1"]')
    const isInRange = ({ headers }: Request) => (headers['x-ms-documentdb-partitionkeyrangeid'] ?? range) === range
    standIn.next(
      (request) => matches(request) && isInRange(request),
      async (apply) => {
        const reply = when === 'after' ? apply() : undefined
        await add('between')
        return reply ?? apply()
      },
    )
    await database.store().migrate()
    expect([await unsent(), standIn.armed]).toEqual([['between'], 0])
  })

  test.for(['with', 'without'])(
    'I7: a replica that is behind hides no message from the search, %s session tokens in the feed',
    async (tokens, context) => {
      const { database, standIn, orders, add, unsent } = await withOldDocuments(context)
      const before = orders.lsn
      await add('earlier')
      standIn.next(
        ({ kind }) => kind === 'feed' && tokens === 'without',
        ...Array.from({ length: 20 }, () => (apply: () => ReturnType<typeof failure>) => {
          const reply = apply()
          return { ...reply, headers: { ...reply.headers, 'x-ms-session-token': '' } }
        }),
      )
      standIn.next(isSearch, (apply) => {
        orders.replicaLsn = before
        const reply = apply()
        orders.replicaLsn = undefined
        return reply
      })
      await database.store().migrate()
      expect(await unsent()).toEqual(['earlier'])
    },
  )

  test('I7: an empty page does not end the search', async (context) => {
    const { standIn, orders, add, unsent } = await withOldDocuments(context)
    await add('earlier')
    const headers = { 'x-ms-continuation': `0:${orders.lsn}` }
    standIn.next(isSearch, () => ({ status: 200, body: { Documents: [] }, headers }))
    expect(await unsent()).toEqual(['earlier'])
  })

  test('they are read if the container refuses the search', async (context) => {
    const { standIn, unsent, oldRead } = await withOldDocuments(context)
    standIn.next(isSearch, () => failure(400))
    expect([await unsent(), oldRead()]).toEqual([[], OLD])
  })

  test('after a migrate that may not read them, and after an outage, the relay still skips them', async (context) => {
    const { database, standIn, unsent, oldRead } = await withOldDocuments(context)
    standIn.next(
      isSearch,
      () => failure(403, 5302),
      () => failure(500),
    )
    const store = database.store()
    await store.migrate()
    await expect(unsent(store)).rejects.toMatchObject({ code: 'STORE_UNAVAILABLE' })
    expect([await unsent(store), oldRead()]).toEqual([[], 1])
  })
})
