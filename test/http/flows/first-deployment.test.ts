/** The first deployment of a guard breaks no client: requests without a key, double submits, observing, formats of refusals. */
import { once as happens } from 'node:events'
import http from 'node:http'
import net from 'node:net'
import express, { type RequestHandler } from 'express'
import type { PoolClient } from 'pg'
import { describe, expect, onTestFinished, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/express/index.ts'
import { createOperation } from '../../../src/client/index.ts'
import { createOnce, type Warning } from '../../../src/index.ts'
import type { StoreHarness } from '../../../tools/conformance/store/harness.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { memoryHarness } from '../../support/harnesses/memory.ts'
import type { Adapter, Call, Reply, ScenarioOptions } from '../../support/http/adapter.ts'
import { koaAdapter } from '../../support/http/adapters/koa.ts'
import { listen, nodeAdapter } from '../../support/http/adapters/node.ts'
import { type Sent, send, sendRaw } from '../../support/http/client.ts'
import { ADAPTERS, STORES } from '../../support/http/everywhere.ts'
import { Latch } from '../../support/http/latch.ts'
import { json, ORDER, OTHER_ORDER } from './scenarios/stage.ts'

type Handler = (call: Call<unknown>, run: number) => Reply | Promise<Reply>

const echo: Handler = async ({ body }, run) => json(201, { run, body: await body() })
const LARGE = JSON.stringify({ text: 'x'.repeat(90_000) })
const CHUNKED = { 'transfer-encoding': 'chunked' }

async function shop(adapter: Adapter, options: ScenarioOptions, handler = echo, harness: StoreHarness = memoryHarness) {
  const opened = await harness.open()
  const warnings: Warning[] = []
  const once = createOnce({ store: opened.store, onEvent: (event) => warnings.push(event) })
  let runs = 0
  const served = await adapter.serve(once, [
    { path: '/orders', options: { writes: 'none', ...options }, handler: async (call) => await handler(call, ++runs) },
  ])
  onTestFinished(async () => {
    await served.close()
    await opened.close()
  })
  return {
    port: served.port,
    url: `http://127.0.0.1:${served.port}/orders`,
    post: (sent: Partial<Sent> = {}) => send(served.port, { path: '/orders', body: ORDER, ...sent }),
    advance: (ms: number) => opened.advance(ms),
    counts: () => once.admin.routeCounts()[0],
    lines: () => warnings.map(({ message }) => message),
    runs: () => runs,
  }
}

/** A route of Express, for tests that need the request and the response themselves. */
async function onExpress(options: object, handlers: (guard: RequestHandler) => RequestHandler[]) {
  const once = createOnce({ store: memory(), quiet: true })
  const guard = idempotency(once, { scope: () => 'acme', ...options })
  const served = await listen(http.createServer(express().post('/', handlers(guard))))
  onTestFinished(() => served.close())
  return { port: served.port, counts: () => once.admin.routeCounts()[0] }
}

describe.each(ADAPTERS)('$name', (adapter) => {
  test.each([{ required: false }, { doubleSubmitMs: 60_000 }, { observe: true }])(
    'with %o a request without a key passes whole, even with a large body and a large response',
    async (options) => {
      const { post } = await shop(adapter, { ...options, bodyBytesMax: 1_000, responseBytesMax: 1_000 })
      expect((await post({ body: LARGE })).json()).toEqual({ run: 1, body: LARGE })
      expect((await post({ body: LARGE, headers: CHUNKED, tenant: 'other' })).json()).toEqual({ run: 2, body: LARGE })
      expect((await post({ tenant: null })).json()).toEqual({ run: 3, body: ORDER })
    },
  )

  test('a double submit gets the first response; another body, another tenant and a request with a key run', async () => {
    const { post } = await shop(adapter, { doubleSubmitMs: 600_000 })
    for (const answer of await Promise.all([post(), post(), post()]))
      expect(answer.json()).toEqual({ run: 1, body: ORDER })
    expect((await post({ body: OTHER_ORDER })).json()['run']).toBe(2)
    expect((await post({ tenant: 'other' })).json()['run']).toBe(3)
    expect((await post({ key: 'k' })).json()['run']).toBe(4)
  })

  test('an observing route runs every request untouched, and counts the refusals and replays that a guard would make', async () => {
    const { post, counts } = await shop(adapter, { observe: true, bodyBytesMax: 1_000 })
    const requests = [
      { key: 'k' },
      { key: 'k' },
      { key: 'k', body: OTHER_ORDER },
      {},
      { key: '"' },
      { key: 'l', body: LARGE },
      { key: 'm', tenant: null },
    ]
    for (const [at, request] of requests.entries()) {
      const answer = await post(request)
      expect(answer.json()).toEqual({ run: at + 1, body: request.body ?? ORDER })
      expect(Object.keys(answer.headers).filter((name) => name.startsWith('idempoten'))).toEqual([])
    }
    expect(counts()).toEqual({
      route: 'POST /orders',
      observing: true,
      requests: 7,
      withoutKey: 1,
      replayed: 1,
      refused: {
        IDEMPOTENCY_KEY_REUSED: 1,
        IDEMPOTENCY_KEY_MISSING: 1,
        IDEMPOTENCY_KEY_INVALID: 1,
        IDEMPOTENCY_BODY_TOO_LARGE: 1,
        IDEMPOTENCY_SERVER_ERROR: 1,
      },
    })
    expect((await post({ key: 'n', body: LARGE, headers: CHUNKED })).json()['body']).toBe(LARGE)
  })

  test('formatRefusal changes the body of a refusal, and keeps its status and Retry-After', async () => {
    const latch = new Latch()
    const options: ScenarioOptions = {
      bodyBytesMax: 1_000,
      formatRefusal: ({ code, retryable }) => ({ error: code, retryable }),
    }
    const { post } = await shop(adapter, options, () => latch.wait().then(() => json(201, {})))
    const first = post({ key: 'k' })
    await latch.reached
    const busy = await post({ key: 'k' })
    latch.open()
    await first
    expect([busy.status, busy.json()]).toEqual([409, { error: 'OPERATION_IN_PROGRESS', retryable: true }])
    expect(busy.headers).toMatchObject({ 'retry-after': '1', 'idempotency-refusal': 'OPERATION_IN_PROGRESS' })
    const large = await post({ key: 'l', body: ORDER.padEnd(2_000) })
    expect([large.status, large.json()['error']]).toEqual([413, 'IDEMPOTENCY_BODY_TOO_LARGE'])
  })

  test('an error from formatRefusal goes to the error handler, if the framework has one', async () => {
    const { post, runs } = await shop(adapter, { formatRefusal: (refusal) => refusal })
    const answer = await post()
    expect(runs()).toBe(0)
    // The error handler of the Hono application answers everything with 500.
    expect(answer.status).toBe(adapter.name === 'hono' ? 500 : 400)
    const hasHandler = !['node', 'fetch'].includes(adapter.name)
    expect(answer.headers['content-type'] === 'application/problem+json').toBe(!hasHandler)
    expect(answer.headers['idempotency-refusal']).toBe(hasHandler ? 'IDEMPOTENCY_KEY_MISSING' : undefined)
  })
})

test('requests without a key are counted, and the 1st and the 10th are reported', async () => {
  const { post, counts, lines } = await shop(nodeAdapter, { required: false })
  for (const body of [ORDER, ORDER, OTHER_ORDER]) await post({ key: 'k-1', body })
  for (let sent = 0; sent < 12; sent++) await post()
  expect(counts()).toMatchObject({ requests: 15, withoutKey: 12, replayed: 1, refused: { IDEMPOTENCY_KEY_REUSED: 1 } })
  expect(lines()).toEqual([
    expect.stringContaining('POST /orders: 1 of 4 requests to this process had no Idempotency-Key'),
    expect.stringContaining('POST /orders: 10 of 13 requests'),
  ])
})

test('a request without a key whose commit is in doubt is not invited to retry', async () => {
  const loseCommit: Handler = async ({ once }) => {
    await (once.tx as PoolClient).query(`
      create temp table orders ();
      create function pg_temp.cut() returns trigger language plpgsql
        as $$ begin perform pg_terminate_backend(pg_backend_pid()), pg_sleep(60); end $$;
      create constraint trigger cut after insert on orders initially deferred for each row execute function pg_temp.cut();
      insert into orders default values`)
    return json(201, {})
  }
  const { post } = await shop(nodeAdapter, { required: false }, loseCommit, STORES['postgres'])
  const answer = await post()
  expect(answer.json()).toMatchObject({ status: 500, code: 'COMMIT_UNRESOLVED', retryable: false })
  expect(answer.headers['retry-after']).toBeUndefined()
})

describe('the body of a request', () => {
  test.each([{}, { observe: true }])('with %o a parser sees the end of an empty chunked body', async (options) => {
    const { port } = await onExpress(options, (guard) => [guard, express.json(), (req, res) => res.json([req.body])])
    expect((await send(port, { path: '/', key: 'k', body: '', headers: CHUNKED })).text).toBe('[{}]')
  })

  test('a large body that the handler ignores does not block the next request of the connection', async () => {
    const { port, counts } = await onExpress({ doubleSubmitMs: 1_000, bodyBytesMax: 10 }, (guard) => [
      guard,
      (_, res) => res.end(),
    ])
    const socket = net.connect(port, '127.0.0.1').on('error', () => {})
    const head = 'POST / HTTP/1.1\r\nhost: shop\r\n'
    socket.write(`${head}transfer-encoding: chunked\r\n\r\n80000\r\n${'x'.repeat(0x80000)}\r\n0\r\n\r\n${head}\r\n`)
    await eventually('the second request', () => counts()?.requests === 2)
    socket.destroy()
  })

  test('a request without a key opens its transaction only after its body has arrived', async () => {
    const { port, post, counts } = await shop(nodeAdapter, { required: false })
    const slow = sendRaw(port, { path: '/orders', body: ORDER }, { bodyBytes: 1 })
    await eventually('the slow request', () => counts()?.requests === 1)
    expect((await post()).json()['run']).toBe(1)
    slow.destroy()
  })

  test('a middleware that listens to the body of an observed request gets each byte once', async () => {
    let heard = ''
    const listener: RequestHandler = (req, _, next) => {
      req.on('data', (chunk: Buffer) => {
        heard += chunk.toString()
      })
      next()
    }
    const { port, counts } = await onExpress({ observe: true }, (guard) => [
      listener,
      guard,
      express.json(),
      (_, res) => res.end(),
    ])
    const socket = sendRaw(port, { path: '/', key: 'k', body: ORDER }, { bodyBytes: 0 })
    await eventually('the head', () => counts()?.requests === 1)
    socket.write(ORDER)
    await happens(socket, 'data')
    expect(heard).toBe(ORDER)
  })
})

describe('double submits', () => {
  test('the second click waits for the first, also longer than waitMs', async () => {
    const latch = new Latch()
    const options = { doubleSubmitMs: 600_000, whenInProgress: 'wait', waitMs: 1 } as const
    const { post, counts } = await shop(nodeAdapter, options, (_, run) => latch.wait().then(() => json(201, { run })))
    const clicks = [post(), post()]
    await eventually('both clicks', () => counts()?.requests === 2)
    // One of these gives up, so waitMs has passed.
    const keyed = [post({ key: 'k' }), post({ key: 'k' })]
    expect((await Promise.race(keyed)).status).toBe(409)
    latch.open()
    await Promise.all(keyed)
    for (const click of clicks) expect((await click).json()).toEqual({ run: 1 })
  })

  test('each reason why a request runs without protection is reported once', async () => {
    const { post, lines } = await shop(nodeAdapter, { doubleSubmitMs: 600_000, bodyBytesMax: 1_000 })
    for (const sent of [{ tenant: null }, { tenant: null }, { body: LARGE }]) await post(sent)
    expect(lines().filter((line) => line.includes('does not protect'))).toEqual([
      expect.stringContaining('after authentication'),
      expect.stringContaining('bodyBytesMax'),
    ])
  })

  test.each(Object.entries(STORES))(
    'on %s an equal request runs again after the window, and a key lasts longer',
    async (_, harness) => {
      const { post, advance } = await shop(nodeAdapter, { doubleSubmitMs: 600_000 }, echo, harness)
      const both = async () => [(await post()).json()['run'], (await post({ key: 'k' })).json()['run']]
      expect(await both()).toEqual([1, 2])
      await advance(300_000)
      expect(await both()).toEqual([1, 2])
      await advance(300_001)
      expect(await both()).toEqual([3, 2])
    },
  )

  test('a refused request without a key may be sent again at once', async () => {
    const { post } = await shop(nodeAdapter, { doubleSubmitMs: 600_000 }, (_, run) => json(run === 1 ? 400 : 201, {}))
    expect([(await post()).status, (await post()).status]).toEqual([400, 201])
  })

  test('the handler gets no key that it could pass on to a provider', async () => {
    const { post } = await shop(nodeAdapter, { doubleSubmitMs: 600_000 }, ({ once }) =>
      json(201, [once.key, once.operationRef]),
    )
    expect((await post()).text).toBe('[null,null]')
  })

  test.each([
    [{ scope: { anonymous: 'signup' } }, "each other's response"],
    [{ required: true }, 'remove required: true'],
    [{ mode: 'run' }, "doubleSubmitMs cannot be used with mode: 'run'"],
    [{ doubleSubmitMs: 5 }, 'doubleSubmitMs'],
  ] as const)('%o is refused at the start', (options, message) => {
    const once = createOnce({ store: memory() })
    expect(() => idempotency(once, { scope: () => 'acme', doubleSubmitMs: 5_000, ...options })).toThrow(message)
  })
})

describe('observing', () => {
  test('a request whose caller hangs up counts by the response of its handler', async () => {
    let first: express.Response | undefined
    const handler: RequestHandler = (_, res) => {
      if (first === undefined) first = res
      else res.end()
    }
    const { port, counts } = await onExpress({ observe: true }, (guard) => [guard, handler])
    const sent = { path: '/', key: 'k' }
    const socket = sendRaw(port, sent)
    await eventually('the handler', () => first !== undefined)
    socket.destroy()
    await eventually('the hang-up', () => first?.destroyed === true)
    await send(port, sent)
    first?.sendStatus(503)
    await send(port, sent)
    expect([counts()?.replayed, counts()?.refused]).toEqual([0, { OPERATION_IN_PROGRESS: 1 }])
  })

  test('a request without a key that exceeds timeoutMs is counted', async () => {
    const { post, counts } = await shop(nodeAdapter, { observe: true, required: false, timeoutMs: 100 }, async () => {
      const startedMs = performance.now()
      await eventually('the time limit', () => performance.now() > startedMs + 100)
      return json(201, {})
    })
    expect((await post()).status).toBe(201)
    await eventually('it is counted', () => counts()?.refused['TOO_BUSY'] === 1)
  })

  test('a repeat of a running request would be refused, and a retry after a 503 would run', async () => {
    const latch = new Latch()
    const { post, counts, lines } = await shop(nodeAdapter, { observe: true }, async (_, run) => {
      if (run === 1) await latch.wait()
      return json(503, {})
    })
    const first = post({ key: 'k' })
    await latch.reached
    await post({ key: 'k' })
    latch.open()
    await first
    await post({ key: 'k' })
    expect([counts()?.replayed, counts()?.refused]).toEqual([0, { OPERATION_IN_PROGRESS: 1 }])
    expect(lines()).toEqual([expect.stringContaining('would have been refused with OPERATION_IN_PROGRESS')])
  })

  test('a double submit is reported, and runs', async () => {
    const { post, lines } = await shop(nodeAdapter, { observe: true, doubleSubmitMs: 600_000 })
    await post()
    expect((await post()).json()['run']).toBe(2)
    expect(lines()).toContainEqual(expect.stringContaining('1 of 2 requests to this process were repeats'))
  })

  test('a response that could not be stored is counted', async () => {
    const reply = { status: 200, headers: [['content-type', 'text/event-stream']], body: 'data: 1\n\n' } as const
    const { post, counts } = await shop(ADAPTERS[1] as Adapter, { observe: true }, () => reply)
    expect((await post({ key: 'k' })).text).toBe(reply.body)
    await eventually('it is counted', () => counts()?.refused['RESPONSE_NOT_STORABLE'] === 1)
  })
})

describe('formatRefusal', () => {
  test('an error keeps its own headers, and never carries the code of an earlier refusal', async () => {
    const error = Object.assign(new Error('refused'), { status: 400, expose: true, headers: { 'x-own': '1' } })
    const { post } = await shop(koaAdapter, { formatRefusal: () => error })
    expect((await post()).headers).toMatchObject({ 'x-own': '1', 'idempotency-refusal': 'IDEMPOTENCY_KEY_MISSING' })
    expect((await post({ key: '"' })).json()['code']).toBe('IDEMPOTENCY_KEY_INVALID')
  })

  test('the client stays in doubt after an error handler has answered "still running" with 400', async () => {
    const answers = [
      [400, { 'idempotency-refusal': 'OPERATION_IN_PROGRESS' }],
      [404, {}], // from a gateway
    ] as const
    let attempts = 0
    const server = http.createServer((_, response) => {
      const [status, headers] = answers[attempts++] ?? [201, {}]
      response.writeHead(status, headers).end()
    })
    const served = await listen(server)
    onTestFinished(() => served.close())
    const order = createOperation({ url: `http://127.0.0.1:${served.port}/`, body: {}, random: () => 0 })
    expect(await order()).toMatchObject({ state: 'completed' })
  })

  test.each<() => unknown>([
    () => undefined,
    () => Promise.resolve({}),
    () => JSON.parse('{'),
    () => ({ id: 1n }),
    () => Response.json({}),
  ])('a format that fails leaves the problem as it is, and goes to onError: %#', async (format) => {
    const errors: unknown[] = []
    const { post } = await shop(nodeAdapter, {
      formatRefusal: format as never,
      onError: (error) => errors.push(error),
    })
    expect((await post()).json()['code']).toBe('IDEMPOTENCY_KEY_MISSING')
    expect(errors).toHaveLength(1)
  })

  test.each<[ScenarioOptions, string, object]>([
    [{}, OTHER_ORDER, { state: 'refused', safeNewKey: false }],
    [{ keepResponse: false }, ORDER, { state: 'unknown', reason: 'result-unavailable' }],
    [{ authorizeReplay: () => false }, ORDER, { state: 'unknown', reason: 'result-unavailable' }],
  ])(
    'the client never takes a formatted refusal for permission to order again: %#',
    async (options, body, expected) => {
      const { post, url } = await shop(nodeAdapter, { ...options, formatRefusal: ({ message }) => ({ message }) })
      await post({ key: 'k' })
      const headers = { 'x-tenant': 'acme', 'content-type': 'application/json' }
      expect(await createOperation({ url, key: 'k', body, headers })()).toMatchObject(expected)
    },
  )
})
