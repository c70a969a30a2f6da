/** Tenants in the names of routes: the values of a mount path that Express hides, and the fixed scope of a webhook. */
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import express, { type RequestHandler, type Router } from 'express'
import { expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/express/index.ts'
import { webhook } from '../../../src/adapters/frameworks/fetch/index.ts'
import { stripe } from '../../../src/adapters/webhooks/index.ts'
import { engineOf } from '../../../src/domain/operation/engine.ts'
import { countRequest } from '../../../src/http/routes/key-adoption-counts.ts'
import { ROUTES_MAX } from '../../../src/http/routes/stored-names.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/testing/index.ts'
import { eventually } from '../../support/eventually.ts'
import { listen } from '../../support/http/adapters/node.ts'
import { send } from '../../support/http/client.ts'
import { SECRET, stripePost } from '../../support/http/signers.ts'
import { sampleNow } from '../../support/process-rows.ts'

const TENANT = 'zebra'
const OPTIONS = { scope: () => 'acme', writes: 'none' } as const
const created: RequestHandler = (_request, response) => void response.sendStatus(201)

function setUp(identify = false) {
  const lines: string[] = []
  const write = (fields: object, message: string) => lines.push(`${message} ${JSON.stringify(fields)}`)
  const secrets = { current: 'k1', keys: { k1: new Uint8Array(32).fill(7) } }
  const once = createOnce({ store: memory(), identify, secrets, logger: { info: write, warn: write, error: write } })
  onTestFinished(() => once.close())
  const logged = (code: string) => lines.find((line) => line.includes(`"code":"${code}"`))
  return { once, lines, logged }
}

test.for<[string, (once: ReturnType<typeof setUp>['once']) => Router]>([
  [
    'would-replay',
    (once) => express.Router().post('/orders', idempotency(once, { ...OPTIONS, observe: true }), created),
  ],
  ['not-guarded', (once) => express.Router().post('/orders', created, idempotency(once, OPTIONS))],
  ['key-reused', (once) => express.Router().post('/orders', idempotency(once, OPTIONS), created)],
])('the warning %s has no value of a hidden mount path', async ([code, routerOf]) => {
  const { once, lines, logged } = setUp()
  const router = routerOf(once)
  const app = express().use('/shops/:shop', (request, response, next) => router(request, response, next))
  const served = await listen(http.createServer(app))
  onTestFinished(() => served.close())
  const key = randomUUID()
  for (const body of ['{"item":1}', '{"item":1}', '{"item":2}'])
    await send(served.port, { path: `/shops/${TENANT}/orders`, key, body })
  await eventually('the warning', () => logged(code) !== undefined)
  expect(logged(code)).toContain('POST /*/orders')
  expect(lines.join()).not.toContain(TENANT)
})

test('the values of a hidden mount path leave room for the counts of other routes, and no count is lost', () => {
  const { once } = setUp()
  const count = (template: string, pattern?: string) =>
    countRequest(engineOf('test', once), { observe: false } as never, { method: 'POST', template, pattern }, true)
  for (let shop = 0; shop <= ROUTES_MAX; shop++) count(`/shops/${shop}/orders`, '/*/orders')
  count('/refunds')
  const counts = once.admin.routeCounts()
  expect(counts.at(-1)).toMatchObject({ route: 'POST /refunds', requests: 1 })
  expect(counts.reduce((sum, { requests }) => sum + requests, 0)).toBe(ROUTES_MAX + 2)
})

test.for([false, true])(
  "with identify %s, a webhook's scope in warnings and rows follows that option",
  async (identify) => {
    const { once, lines, logged } = setUp(identify)
    const options = { from: stripe({ secrets: SECRET }), scope: TENANT, writes: 'none', failuresMax: 1 } as const
    const route = webhook(once, options, () => Promise.reject(new RangeError('broken')))
    for (const secret of [SECRET, 'whsec_other']) {
      const { headers, body } = stripePost({ id: 'evt_1', type: 'paid' }, { secret })
      await route(new Request('http://127.0.0.1/', { method: 'POST', headers, body }))
    }
    for (const { id } of await once.admin.unfinished())
      await once.admin.redrive({ id }, { actor: 'ada', reason: 'retry' })
    const worker = once.worker({ kinds: [route.parked] })
    await worker.start()
    await worker.drain()
    expect(lines.join()).toContain('Job "webhook.stripe"')
    await sampleNow(once)
    const rows = JSON.stringify(await once.admin.processes())
    const texts = [rows, ...['route-error', 'webhook-parked', 'webhook-signature'].map(logged)]
    expect(texts.map((text) => text?.includes(TENANT))).toEqual(texts.map(() => identify))
    expect(rows).toContain('"webhook.stripe"')
    expect(lines.join().includes(TENANT)).toBe(identify)
  },
)
