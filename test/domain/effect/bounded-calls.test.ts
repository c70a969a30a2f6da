import { once as event } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import express from 'express'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { idempotency as inExpress, onceOf } from '../../../src/adapters/frameworks/express/index.ts'
import { idempotency } from '../../../src/adapters/frameworks/fetch/index.ts'
import type { LiveOp } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { ACT, down, Shop } from '../job/cancel/cancel.cases.ts'
import { boundedCallCases, hang, model, reserve } from './bounded-calls.cases.ts'
import { answer, type Call, POLL, stateOf } from './failure-setup.ts'

const HOUR_MS = 3_600_000
const PARKED = { code: 'OPERATION_PARKED' }

describe('a call', () => boundedCallCases(() => new Shop(memory())))
describe('an encrypted call', () => boundedCallCases(() => new Shop(memory(), true)))

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer(listener)
  await event(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => {
    server.close().closeAllConnections()
  })
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const post =
  (url: string): Call =>
  async (_, { signal }) => {
    const response = await fetch(url, { method: 'POST', signal })
    return (response.ok ? await response.json() : response) as string
  }

/** Runs a job whenever it is due, until it has ended or `hours` have passed. */
async function worked(handler: (op: LiveOp<unknown>) => unknown, hours = 24, options = {}) {
  const store = memory()
  const shop = new Shop(store)
  const kind = shop.define(handler, options)
  let passedMs = 0
  await kind.start(shop.job)
  for (;;) {
    await shop.work(kind)
    const { state, unfinished } = (await stateOf(shop)) ?? {}
    if (state !== 'processing' || passedMs > hours * HOUR_MS) return { shop, state, hours: passedMs / HOUR_MS }
    const dueInMs = Math.ceil(unfinished?.dueInMs ?? 0)
    store.database.advance(dueInMs)
    passedMs += dueInMs
  }
}

describe('without attemptsMax', () => {
  test('a job makes eight attempts that time out, over 12 hours', async () => {
    const call = vi.fn(hang)
    const { shop, state, hours } = await worked((op) => model(op, call, { timeoutMs: 1, patienceMs: 10_000 }))
    expect([state, Math.round(hours), call.mock.calls.length]).toEqual(['parked', 12, 8])
    expect(shop.warnings.find(({ code }) => code === 'job-parked')?.message).toContain('may have billed')
  })

  test.for<[string, RequestListener]>([
    ['is a page', (_, response) => response.end('<p>OK</p>')],
    ['breaks off', (_, response) => response.writeHead(200).write('{', () => response.destroy())],
  ])('a job sends eight mails if their 200 %s, also with a higher failuresMax', async ([, listener]) => {
    const seen = vi.fn(listener)
    const url = await serve(seen)
    const { state } = await worked((op) => model(op, post(url), { patienceMs: 10_000 }), 24, { failuresMax: 100 })
    expect([state, seen.mock.calls.length]).toEqual(['parked', 8])
  })

  test('a job sends one mail if its 200 is plain text', async () => {
    const seen = vi.fn<RequestListener>((_, response) => response.end('OK'))
    const url = await serve(seen)
    const { state } = await worked((op) => model(op, post(url)))
    expect([state, seen.mock.calls.length]).toEqual(['succeeded', 1])
  })

  test.for<[string, RequestListener, RegExp]>([
    ['502', (_, response) => response.writeHead(502).end(), /^ambiguous/],
    ['broken connections', ({ socket }) => socket.destroy(), /^attempt 7 of 8 .* got no response$/],
  ])('100 minutes of %s park no mail', async ([, listener, reason]) => {
    const url = await serve(listener)
    const backoff = { minMs: 300_000, maxMs: 300_000 }
    const { shop, state } = await worked((op) => model(op, post(url)), 100 / 60, { backoff })
    expect([state, (await stateOf(shop))?.unfinished?.reason]).toEqual(['processing', expect.stringMatching(reason)])
  })

  test('a keyed call is repeated after any number of time-outs', async () => {
    const call: Call = (_, { attempt, signal }) => (attempt <= 10 ? event(signal, 'abort').then(down) : 'answer')
    const { state } = await worked((op) => model(op, call, { delivery: 'keyed', timeoutMs: 20 }))
    expect(state).toBe('succeeded')
  })

  test('parallel calls are counted although one of them only gets a 502', async () => {
    const call = vi.fn(hang)
    const other = { request: null, delivery: 'at-least-once', patienceMs: 0, call: () => answer(502) } as const
    const handler = (op: LiveOp<unknown>) =>
      Promise.allSettled([op.effect('other', other), model(op, call, { timeoutMs: 1 })])
    expect([(await worked(handler, 24, { unordered: true })).state, call.mock.calls.length]).toEqual(['parked', 8])
  })

  test('a route retries at once in its first run, and answers 409 after eight attempts in all', async () => {
    vi.spyOn(Math, 'random').mockReturnValue(0)
    onTestFinished(() => void vi.restoreAllMocks())
    const shop = new Shop(memory())
    const call = vi.fn(hang)
    const options = { scope: () => 'shop', operation: 'POST /', mode: 'run' } as const
    const route = idempotency(
      shop.once,
      options,
      async (_request, { op }) => new Response(await model(op, call, { timeoutMs: 1, patienceMs: 10_000 })),
    )
    const seen: number[][] = []
    for (let n = 0; n < 5; n++) {
      const { status } = await route(
        new Request('http://127.0.0.1/', { method: 'POST', headers: { 'idempotency-key': shop.name.key } }),
      )
      seen.push([status, call.mock.calls.length])
    }
    expect(seen).toEqual([
      [503, 5],
      [503, 6],
      [503, 7],
      [409, 8],
      [409, 8],
    ])
  })
})

test('a crash uses up one of attemptsMax', async () => {
  const store = memory()
  const shop = new Shop(store)
  const call = vi.fn(hang)
  const kind = shop.define((op) => model(op, call, { attemptsMax: 2 }))
  for (const calls of [1, 2]) {
    void kind.run(shop.job).catch(() => {})
    await expect.poll(() => call.mock.calls.length, POLL).toBe(calls)
    store.database.advance(60_000)
  }
  await expect(kind.run(shop.job)).rejects.toMatchObject(PARKED)
  expect(call).toHaveBeenCalledTimes(2)
  await shop.once.stop({ stopTimeoutMs: 0 })
})

test.for([402, 500, 503])(
  "a route is parked if Express's error handler answers a given-up call with %i",
  async (status) => {
    const shop = new Shop(memory())
    const app = express()
    app.post('/', inExpress(shop.once, { scope: () => 'shop', mode: 'run' }), async (req, res) => {
      const { op } = onceOf(shop.once, req)
      await reserve(shop, op)
      res.send(await model(op, () => answer(529), { attemptsMax: 1 }))
    })
    app.use((_error: unknown, _req: express.Request, res: express.Response, _next: unknown) => res.sendStatus(status))
    await fetch(await serve(app), { method: 'POST', headers: { 'idempotency-key': shop.name.key } })
    const parked = await shop.once.admin.unfinished({ states: ['parked'] })
    expect([parked, shop.done]).toMatchObject([[{ reason: 'gave up the call "model" after HTTP 529' }], ['reserve']])
  },
)

test('the job that finishes a request is parked too, and a redrive finishes it', async () => {
  const shop = new Shop(memory())
  const call: Call = (_, { attempt }) => (attempt <= 2 ? answer(529) : 'answer')
  const ask = (op: LiveOp<unknown>) => reserve(shop, op).then(() => model(op, call, { attemptsMax: 2 }))
  const finish = { job: shop.once.define('ask', { handler: ask }), payload: () => null }
  const options = { scope: () => 'shop', operation: 'POST /', mode: 'run', finish } as const
  const route = idempotency(shop.once, options, async (_request, { op }) => new Response(await ask(op)))
  const send = () =>
    route(new Request('http://127.0.0.1/', { method: 'POST', headers: { 'idempotency-key': shop.name.key } }))
  onTestFinished(() => shop.once.close())
  await send()
  await shop.once.work({ pollMs: 10 })
  const parked = () => shop.once.admin.unfinished({ states: ['parked'] })
  await expect.poll(parked, POLL).toHaveLength(1)
  await shop.once.admin.redrive({ id: (await parked())[0]?.id ?? '' }, ACT)
  await expect.poll(async () => (await send()).status, POLL).toBe(200)
  expect(shop.done).toEqual(['reserve'])
})

test('a compensation directly after a call with mayStay causes a warning', async () => {
  const warns = async (mayStay: boolean) => {
    const shop = new Shop(memory())
    await shop.once.run(shop.job, shop.order(undefined, { mayStay }))
    return shop.warnings.some(({ code }) => code === 'compensation-after-may-stay')
  }
  expect([await warns(true), await warns(false)]).toEqual([true, false])
})

test.for([
  ['larger than a result of a call', 'x'.repeat(9_000_000), 'parked'],
  ['not JSON', new Date(), 'parked'],
  ['as large as a result of a call', 'x'.repeat(1_000_000), 'succeeded'],
] as const)('a memo that is %s is computed once', async ([, value, end]) => {
  const compute = vi.fn(() => value)
  const { state } = await worked(async (op) => void (await op.memo('text', compute as () => string)))
  expect([state, compute.mock.calls.length]).toEqual([end, 1])
})
