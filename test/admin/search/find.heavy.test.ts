/** `once.admin.find` on each store. */
import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import { markId } from '../../../src/domain/inbox/message/identity.ts'
import { identify, type ScopeInput } from '../../../src/domain/operation/identity.ts'
import { referenceOfId } from '../../../src/domain/operation/opaque-url-reference.ts'
import { type FindQuery, found, type LiveOnce } from '../../../src/index.ts'
import { markOf, quarantineOf } from '../../../tools/conformance/store/inbox-setup.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { cosmosHarness } from '../../support/harnesses/cosmos.ts'
import { sharedMongo } from '../../support/mongodb.ts'
import { ANN, unknownOrder } from '../orders.ts'
import { onceOn, searchedStores } from './stores.ts'

const store = (once: LiveOnce<unknown>, scope: ScopeInput, key: string) =>
  once.transaction({ scope, key, payload: null }, () => 1)
const idsOf = async ({ admin }: LiveOnce<unknown>, query: FindQuery) =>
  (await admin.find(query)).hits.map(({ id }) => id)

describe.each(searchedStores(sharedMongo))('on %s', (_, harness) => {
  async function open() {
    const opened = await harness.open()
    onTestFinished(() => opened.close())
    return { opened, once: onceOn(opened.store) }
  }

  test('a tenant and a key find each operation of that tenant, and none that has expired', async () => {
    const { once, opened } = await open()
    const route = idempotency(once, { scope: () => 'acme', operation: 'POST /orders' }, () => Response.json(1))
    const key = randomUUID()
    await route(new Request('http://shop.test/orders', { method: 'POST', headers: { 'idempotency-key': key } }))
    for (const scope of [['acme', 'webhook:stripe'], ['acme-2', 'refunds'], 'payouts']) await store(once, scope, key)
    const { hits, summary, unsearched } = await once.admin.find({ scope: 'acme', key })
    expect(hits.map(({ name, state }) => `${name} ${state}`).sort()).toEqual([
      'POST /orders succeeded',
      'webhook:stripe succeeded',
    ])
    expect([summary, unsearched]).toEqual([expect.stringContaining('several operations (2)'), []])
    expect(await idsOf(once, key)).toHaveLength(4)
    await opened.advance(400 * 86_400_000)
    expect(await idsOf(once, { key })).toEqual([])
  })

  test("an id, a reference and a provider's key find their operation, whose provisional outcome stays undoable", async () => {
    const { once, opened } = await open()
    const { id, providerKey, whole } = await unknownOrder(once)
    const reference = referenceOfId(id, await opened.store.references?.secret())
    for (const query of [id, ` ${id.toUpperCase()}\n`, reference, providerKey, { providerKey }]) {
      expect((await once.admin.find(query)).hits).toEqual([
        { type: 'operation', id, name: 'orders', state: 'unknown', atMs: expect.any(Number), scope: '["orders"]' },
      ])
    }
    await once.admin.resolve(whole, found(1), ANN)
    expect((await once.admin.find(id)).hits).toMatchObject([{ state: 'succeeded' }])
    expect(await once.admin.undo({ resolve: { id } }, ANN)).toBe('undone')
  })

  test('a message is one hit, by its id and by its entry in the quarantine', async () => {
    const { once, opened } = await open()
    const mark = markOf('a', { id: markId('billing', '', 'evt_1'), messageId: 'evt_1' })
    await opened.store.inbox.quarantine([quarantineOf(mark)])
    const { inbox } = await once.admin.quarantined()
    for (const text of ['evt_1', inbox[0]?.id ?? '']) {
      expect((await once.admin.find(text)).hits).toMatchObject([
        { type: 'message', id: 'evt_1', name: 'order.created.v1', state: 'quarantined' },
      ])
    }
  })

  test('in a new database, pages list each operation of a customer in a period once', async () => {
    const { once, opened } = await open()
    await store(once, ['acme', 'orders'], 'old')
    await opened.advance(3_600_000)
    const scopes = ['acme', ['acme', 'orders'], ['acme', 'refunds']]
    const wanted = scopes.flatMap((scope) => ['a', 'b'].map((key) => ({ scope, key })))
    for (const { scope, key } of [...wanted, { scope: 'acme-2', key: 'a' }]) await store(once, scope, key)
    const job = { scope: ['acme', 'pay'], key: 'job' }
    await once.define('pay', { handler: () => 1 }).start({ ...job, payload: null })
    expect((await once.admin.find({ scope: 'acme' })).unsearched).toEqual([])
    const query = { scope: 'acme', fromMs: Date.now() - 1_800_000, limit: 2 }
    let page = await once.admin.find(query)
    const listed = [...page.hits]
    while (page.after !== undefined) {
      page = await once.admin.find({ ...query, after: page.after })
      listed.push(...page.hits)
    }
    expect(listed.map(({ id }) => id).sort()).toEqual(
      [...wanted, job].map((one) => identify(one.scope, one.key).id).sort(),
    )
    expect(listed.map(({ atMs = 0 }) => -atMs)).toEqual(listed.map(({ atMs = 0 }) => -atMs).sort((a, b) => a - b))
    expect(await idsOf(once, { scope: 'acme', toMs: query.fromMs })).toEqual([identify(['acme', 'orders'], 'old').id])
    expect(await idsOf(once, { scope: 'acme', key: 'a' })).toHaveLength(3)
  })
})

test('a store without a finder finds exact names, and says what it cannot search', async () => {
  const once = onceOn(memory())
  const { id, providerKey } = await unknownOrder(once)
  for (const query of [id, providerKey, { scope: 'orders', key: 'order-1' }])
    expect(await idsOf(once, query)).toEqual([id])
  expect(await once.admin.find({ scope: 'orders' })).toMatchObject({
    hits: [],
    unsearched: [expect.stringContaining('"memory" cannot search')],
  })
})

test('a store that cannot search does not claim that an operation never committed', async () => {
  const opened = await cosmosHarness.open()
  onTestFinished(() => opened.close())
  expect(await onceOn(opened.store).admin.find('k')).toMatchObject({ summary: 'Nothing was searched.' })
})

test.each([[''], ['a\0'], ['a'.repeat(5_000)], [7], [{}], [{ key: 'k', fromMs: 1 }], [{ scope: 'a', after: '1' }]])(
  'wrong query %# is refused',
  async (query) => {
    await expect(onceOn(memory()).admin.find(query as FindQuery)).rejects.toThrow(TypeError)
  },
)
