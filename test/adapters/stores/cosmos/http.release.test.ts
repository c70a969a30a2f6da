import { expect, test } from 'vitest'
import { idempotency, webhook } from '../../../../src/adapters/frameworks/fetch/index.ts'
import type { CosmosTx } from '../../../../src/adapters/stores/cosmos/index.ts'
import { custom } from '../../../../src/adapters/webhooks/index.ts'
import { isRealAccount } from '../../../support/azure/cosmos/account.ts'
import { cosmosScene, isCommit } from '../../../support/scenes/cosmos.ts'

const ROUTE = { scope: () => 'shop', operation: 'POST /orders', partition: () => 'o-1' }
const KEY = { 'idempotency-key': '"8e03978e-40d5-43e8-bc93-6894a57f9324"' }

const post = (headers: Record<string, string> = {}) =>
  new Request('http://127.0.0.1/orders', {
    method: 'POST',
    headers: { ...headers, 'content-type': 'application/json' },
    body: '{"id":"evt_a"}',
  })
const pay = (tx: CosmosTx) => tx.patch('order', [{ op: 'incr', path: '/payments', value: 1 }])
const ORDER = { id: 'order', orderId: 'o-1', payments: 0 }

test('a webhook applies its event once', async (context) => {
  const { once, database, stored } = await cosmosScene(context)
  await database.orders.items.create({ ...ORDER })
  const from = custom<{ id: string }>({ name: 'bank', signature: 'none', id: ({ payload }) => payload.id })
  const hook = webhook(once, { from, partition: () => 'o-1' }, (_, { tx }) => pay(tx))
  expect([(await hook(post())).status, (await hook(post())).status]).toEqual([200, 200])
  expect(await stored('o-1')).toMatchObject([{ payments: 1 }])
})

test('a route whose document has changed answers 503, and its retry commits', async (context) => {
  const { once, database, stored } = await cosmosScene(context)
  await database.orders.items.create({ ...ORDER })
  const route = idempotency(once, ROUTE, async (_, { tx }) => {
    if ((await tx.read('order'))?.['payments'] === 0) await database.orders.items.upsert({ ...ORDER, payments: 7 })
    pay(tx)
    return new Response(null, { status: 201 })
  })
  expect([(await route(post(KEY))).status, (await route(post(KEY))).status]).toEqual([503, 201])
  expect(await stored('o-1')).toMatchObject([{ payments: 8 }])
})

test.skipIf(isRealAccount)(
  'I1: a request without a key is applied once although its batch is sent twice',
  async (context) => {
    const { once, database, stored } = await cosmosScene(context)
    await database.orders.items.create({ ...ORDER })
    const route = idempotency(once, { ...ROUTE, required: false }, (_, { tx }) => (pay(tx), new Response('paid')))
    database.standIn.next(isCommit, (apply) => (apply(), 'cut'))
    expect((await route(post())).status).toBe(200)
    expect([await stored('o-1'), database.standIn.armed]).toMatchObject([[{ payments: 1 }], 0])
  },
)
