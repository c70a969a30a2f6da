/** koa-session saves in a `finally`, before the guard hears of an error. */
import http from 'node:http'
import Koa from 'koa'
import session from 'koa-session'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../../src/adapters/frameworks/koa/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { listen } from '../../../support/http/adapters/node.ts'
import { send } from '../../../support/http/client.ts'

test.for([
  ['a thrown error saves no session, so the retry finds its cart', undefined, 500, 0],
  ['a thrown 401 saves the session, which may count wrong PINs', 401, 401, 1],
] as const)('%s', async ([, thrown, status, saves]) => {
  const saved: unknown[] = []
  const store = { get: async () => undefined, set: async (id: string) => void saved.push(id), destroy: async () => {} }
  const app = Object.assign(new Koa({ keys: ['test-secret'] }), { silent: true })
  app.use(session({ store }, app))
  app.use(idempotency(createOnce({ store: memory(), quiet: true }), { scope: () => 'ann', operation: 'POST /orders' }))
  app.use((ctx) => {
    ctx['session'].cart = ''
    throw Object.assign(new Error('refused'), { status: thrown })
  })
  const handle = app.callback()
  const served = await listen(http.createServer((request, response) => void handle(request, response)))
  onTestFinished(() => served.close())
  expect([(await send(served.port, { path: '/orders', key: 'tap-7' })).status, saved.length]).toEqual([status, saves])
})
