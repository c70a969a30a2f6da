/** The requests that a route with default options guards or refuses, on every framework. */
import { randomUUID } from 'node:crypto'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createOnce } from '../../src/index.ts'
import { memory } from '../../tools/memory/store/index.ts'
import type { Route } from '../support/http/adapter.ts'
import { type Sent, send } from '../support/http/client.ts'
import { ADAPTERS } from '../support/http/everywhere.ts'

describe.each(ADAPTERS.map((adapter) => [adapter.name, adapter] as const))('on %s', (_name, adapter) => {
  async function serve(route: Omit<Route<unknown>, 'path' | 'handler'>) {
    const handler = vi.fn<Route<unknown>['handler']>(async () => ({ status: 200, body: randomUUID() }))
    const served = await adapter.serve<unknown>(createOnce({ store: memory(), quiet: true }), [
      { ...route, path: '/orders', handler },
    ])
    onTestFinished(() => served.close())
    const call = (sent: Partial<Sent>) =>
      send(served.port, { method: route.method ?? 'POST', path: '/orders', body: '{}', ...sent })
    const runsOnce = async (sent: Partial<Sent>) => {
      const [first, second] = [await call(sent), await call(sent)]
      expect([first.status, second.status]).toEqual([200, 200])
      return first.text === second.text
    }
    return { handler, call, runsOnce }
  }

  test('a missing value is a 500 in the scope and a 400 in the key, before the handler starts', async () => {
    const { handler, call } = await serve({})
    for (const tenant of ['user:undefined', 'user_undefined', 'user-null'])
      expect((await call({ tenant, key: 'first-order' })).status).toBe(500)
    expect((await call({ key: 'cart:undefined' })).json()).toMatchObject({
      status: 400,
      code: 'IDEMPOTENCY_KEY_INVALID',
    })
    expect(handler).not.toHaveBeenCalled()
  })

  test("weakKeys: 'allow' frees a tenant that ends in null, and none with undefined", async () => {
    const { call, runsOnce } = await serve({ options: { weakKeys: 'allow' } })
    expect(await runsOnce({ tenant: 'dev-null', key: 'first-order' })).toBe(true)
    expect((await call({ tenant: 'user:undefined', key: 'first-order' })).status).toBe(500)
  })

  test('a PUT with a key runs once, and one without a key runs each time', async () => {
    const { runsOnce } = await serve({ method: 'PUT' })
    expect([await runsOnce({ key: 'tap-7' }), await runsOnce({})]).toEqual([true, false])
  })

  test('the same holds for a key in a field, and a PUT without one may exceed bodyBytesMax', async () => {
    const { runsOnce } = await serve({ method: 'PUT', options: { keyFrom: { field: 'id' }, bodyBytesMax: 100 } })
    const bodies = [{ id: 'tap-7' }, {}, { text: 'x'.repeat(200) }].map((body) => JSON.stringify(body))
    expect(await Promise.all(bodies.map((body) => runsOnce({ body })))).toEqual([true, false, false])
  })

  test('methods leaves a PUT with a key unguarded', async () => {
    const { runsOnce } = await serve({ method: 'PUT', options: { methods: ['POST', 'PATCH'] } })
    expect(await runsOnce({ key: 'tap-7' })).toBe(false)
  })
})
