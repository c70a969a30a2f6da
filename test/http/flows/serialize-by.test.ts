/** `serializeBy` on routes and webhooks. ../../domain/transaction/serialize-by.cases.ts has the claims about the stores. */
import { randomUUID } from 'node:crypto'
import { Kysely, PostgresDialect } from 'kysely'
import pg from 'pg'
import { expect, onTestFinished, test, vi } from 'vitest'
import { idempotency, webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { guardedPool, postgres } from '../../../src/adapters/stores/postgres/index.ts'
import { stripe } from '../../../src/adapters/webhooks/index.ts'
import type { FingerprintBody, RouteOptions } from '../../../src/http/options.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/testing/index.ts'
import { holding, operation, sorted } from '../../domain/transaction/serialize-by.cases.ts'
import { send } from '../../support/http/client.ts'
import { ADAPTERS } from '../../support/http/everywhere.ts'
import { SECRET, stripePost } from '../../support/http/signers.ts'
import { openOrdersDatabase } from '../../support/scenes/orders-database.ts'
import { bareStore } from '../../support/scenes/partial-store.ts'

const cartOf = (_request: unknown, body: FingerprintBody) => (body.json() as { cart?: string } | undefined)?.cart
const checkout = (cart: unknown, key: string | null = randomUUID()) =>
  new Request('http://127.0.0.1/checkout', {
    method: 'POST',
    headers: { 'content-type': 'application/json', ...(key !== null && { 'idempotency-key': key }) },
    body: JSON.stringify({ cart }),
  })

function shop(options: Omit<RouteOptions<Request>, 'scope' | 'operation'> = {}) {
  const once = createOnce({ store: memory(), quiet: true })
  const handler = vi.fn(() => new Response(null, { status: 201 }))
  const given = { scope: () => 'ann', operation: 'checkout', serializeBy: cartOf, waitMs: 20, ...options }
  return { once, handler, route: idempotency(once, given, handler) }
}

test.for(ADAPTERS)('$name: a request gets 503 while its name is held, and other carts are served', async (adapter) => {
  const once = createOnce({ store: memory(), quiet: true })
  const options = { serializeBy: cartOf, waitMs: 20 }
  const served = await adapter.serve(once, [{ path: '/orders', options, handler: async () => ({ status: 201 }) }])
  onTestFinished(() => served.close())
  const post = (cart: string, key: string) =>
    send(served.port, { path: '/orders', key, body: JSON.stringify({ cart }) })
  const key = randomUUID()
  const release = await holding(once, 'cart:1')
  const busy = await post('cart:1', key)
  expect([busy.status, busy.json()['code']]).toEqual([503, 'TOO_BUSY'])
  expect(busy.headers['retry-after']).toBeDefined()
  expect((await post('cart:2', randomUUID())).status).toBe(201)
  await release()
  expect((await post('cart:1', key)).status).toBe(201)
})

test.for(['read committed', 'repeatable read', 'serializable'] as const)(
  'under %s, checkouts of one cart in two processes make one order, although the COMMIT of their ORM is a savepoint',
  async (isolation) => {
    const db = await openOrdersDatabase()
    const pools = [0, 1].map(() => guardedPool(new pg.Pool({ connectionString: db.url })))
    onTestFinished(() => Promise.all(pools.map((pool) => pool.end())).then(() => db.close()))
    const options = { scope: () => 'ann', operation: 'checkout', required: false, isolation, waitMs: 60_000 }
    const routes = pools.map((pool) =>
      idempotency(createOnce({ store: postgres(pool), quiet: true }), { ...options, serializeBy: cartOf }, () =>
        new Kysely<{ orders: { ref: string } }>({ dialect: new PostgresDialect({ pool }) })
          .transaction()
          .execute(async (tx) => {
            if (await tx.selectFrom('orders').select('ref').executeTakeFirst())
              return new Response(null, { status: 200 })
            await tx.insertInto('orders').values({ ref: 'cart' }).execute()
            return new Response(null, { status: 201 })
          }),
      ),
    )
    const posts = routes.flatMap((route) => [undefined, undefined, null].map((key) => route(checkout('cart', key))))
    expect(sorted((await Promise.all(posts)).map(({ status }) => status))).toEqual([200, 200, 200, 200, 200, 201])
    expect(await db.count('cart')).toBe(1)
  },
)

test('a replay calls neither the handler nor serializeBy', async () => {
  const serializeBy = vi.fn(async () => 'cart')
  const { route, handler } = shop({ serializeBy, gate: 'first-statement' })
  const key = randomUUID()
  for (const _ of [1, 2]) expect((await route(checkout('cart', key))).status).toBe(201)
  expect([serializeBy.mock.calls.length, handler.mock.calls.length]).toEqual([1, 1])
})

test('if serializeBy throws or returns a wrong name, the handler does not run, and the key stays free', async () => {
  const serializeBy = vi
    .fn(cartOf)
    .mockRejectedValueOnce(new Error('no cart'))
    .mockReturnValueOnce({} as never)
  const { route, handler } = shop({ serializeBy })
  const key = randomUUID()
  await expect(route(checkout('cart', key))).rejects.toThrow('no cart')
  expect((await route(checkout('cart', key))).status).toBe(500)
  expect(handler).not.toHaveBeenCalled()
  expect((await route(checkout('cart', key))).status).toBe(201)
})

test.for([{ required: false }, { doubleSubmitMs: 5_000 }])(
  'with %o, a request without a key waits too, and cannot hide its name in a large body',
  async (options) => {
    const { once, route } = shop({ ...options, bodyBytesMax: 100 })
    const release = await holding(once, 'cart')
    const statuses = ['cart', ['cart', 'x'.repeat(100)], undefined].map(
      async (cart) => (await route(checkout(cart, null))).status,
    )
    expect(await Promise.all(statuses)).toEqual([503, 413, 201])
    await release()
  },
)

test('a webhook waits for the name of its event, and a repeat does not', async () => {
  const once = createOnce({ store: memory(), quiet: true })
  const handler = vi.fn()
  const route = webhook(once, { from: stripe({ secrets: SECRET }), serializeBy: () => 'cart', waitMs: 20 }, handler)
  const deliver = async (id: string) => {
    const { headers, body } = stripePost({ id, type: 'charge.succeeded' })
    return (await route(new Request('http://127.0.0.1/hook', { method: 'POST', headers, body }))).status
  }
  expect(await deliver('evt_1')).toBe(200)
  const release = await holding(once, 'cart')
  expect([await deliver('evt_1'), await deliver('evt_2')]).toEqual([200, 503])
  await release()
  expect(await deliver('evt_2')).toBe(200)
  expect(handler).toHaveBeenCalledTimes(2)
})

test("serializeBy is refused with mode: 'run', and on a store without jobs", async () => {
  expect(() => shop({ mode: 'run' })).toThrow('pass serializeBy to op.transaction')
  const once = createOnce({ store: bareStore() })
  const lacks = 'serializeBy needs a store with jobs'
  const options = { scope: () => 'ann', operation: 'checkout', serializeBy: cartOf }
  expect(() => idempotency(once, options, () => new Response())).toThrow(lacks)
  expect(() => webhook(once, { from: stripe({ secrets: SECRET }), serializeBy: () => 'cart' }, () => {})).toThrow(lacks)
  await expect(once.transaction(operation(), () => 0, { serializeBy: 'cart' })).rejects.toThrow(lacks)
})
