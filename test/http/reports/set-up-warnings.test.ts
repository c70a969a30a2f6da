/** Without any listener, a mistake in a route is one line on the console that names the line to change. */
import http from 'node:http'
import express, { type Express, type RequestHandler } from 'express'
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/express/index.ts'
import { idempotency as onFetch } from '../../../src/adapters/frameworks/fetch/index.ts'
import { idempotency as onHono } from '../../../src/adapters/frameworks/hono/index.ts'
import { idempotency as onKoa } from '../../../src/adapters/frameworks/koa/index.ts'
import { idempotency as onNode } from '../../../src/adapters/frameworks/node/index.ts'
import type { RouteOptions } from '../../../src/http/options.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { consoleLines } from '../../support/console-lines.ts'
import { eventually } from '../../support/eventually.ts'
import { listen } from '../../support/http/adapters/node.ts'
import { send } from '../../support/http/client.ts'
import { express4, Hono, Koa } from '../../support/http/vendors.ts'

const OPTIONS = { scope: () => 'acme', writes: 'none' } as const
const NAMED = { ...OPTIONS, operation: 'POST /orders' }
const lines = consoleLines()
let once: LiveOnce<unknown>

beforeEach(() => {
  once = createOnce({ store: memory() })
})

async function sendTwo(listener: http.RequestListener, method = 'POST') {
  const served = await listen(http.createServer(listener))
  onTestFinished(() => served.close())
  // Node.js gives the body of a DELETE no length by itself.
  const sent = { method, path: '/orders', body: '{"item":1}', headers: { 'content-length': '10' } }
  for (const key of ['k-1', 'k-2']) await send(served.port, { ...sent, key })
}

function expectLine(text: string): void {
  expect(lines).toEqual([expect.stringContaining(text)])
  expect(lines[0]).toMatch(/idempotency at reports\/set-up-warnings\.test\.ts:\d+/)
  expect(lines[0]).not.toContain('secret')
}

const order = () => new Request('http://127.0.0.1/orders', { method: 'POST', headers: { 'idempotency-key': 'k-1' } })

describe.each([
  ['Express 5', express],
  ['Express 4', express4],
])('%s', (_name, create) => {
  const guard = (options: Partial<RouteOptions<object>> = {}) => idempotency(once, { ...OPTIONS, ...options })
  const handler: RequestHandler = (_req, res) => void res.sendStatus(201)
  const pass: RequestHandler = (_req, _res, next) => next()
  const drain: RequestHandler = (req, _res, next) => void req.resume().on('end', next)
  const userOf = (req: object) => (req as { user: { id: string } }).user.id
  const post = (...all: RequestHandler[]) => create().post('/orders', ...all)

  test.each<[string, () => Express, string]>([
    ['a guard after the handler', () => post(handler, guard()), 'Put the guard before the handler'],
    ['app.use after the routes', () => post(handler).use(guard(NAMED)), 'Put the guard before the handler'],
    ['two guards', () => post(guard(), guard(), handler), 'two guards'],
    ['two guards in mode run', () => post(guard({ mode: 'run' }), guard({ mode: 'run' }), handler), 'two guards'],
    ['a scope that throws', () => post(guard({ scope: userOf }), handler), 'authentication before'],
    ['a missing tenant', () => post(guard({ scope: () => '' }), handler), 'authentication before'],
    ['a missing value in the scope', () => post(guard({ scope: () => 'user:undefined' }), handler), 'missing value'],
    ['a 401 after the guard', () => post(guard(), (_req, res) => void res.sendStatus(401)), 'authentication before'],
    ['a parser that keeps nothing', () => post(drain, guard(), handler), 'before the body parser'],
    ['router.use', () => create().use(create.Router().use(guard()).post('/orders', handler)), 'on the route itself'],
  ])('%s is reported once', async (_mistake, app, fix) => {
    await sendTwo(app().set('env', 'test'))
    expectLine(fix)
  })

  test('a guard after the handler of a DELETE is reported too', async () => {
    await sendTwo(create().delete('/orders', handler, guard()), 'DELETE')
    expectLine('Put the guard before the handler')
  })

  test.each<[string, () => Express]>([
    ['a parser before the guard', () => post(create.json(), guard(), handler)],
    ['a mounted router', () => create().use('/orders', create.Router().post('/', guard(), handler))],
    ['a handler in a second route', () => post(pass, guard()).post('/orders', handler)],
    ['a handler in app.use', () => post(pass, guard()).use(handler)],
    ['a guard for later routes', () => post(handler).use(guard(NAMED)).post('/other', handler)],
    ['a guard for another path', () => post(handler).use('/other', guard(NAMED), handler)],
  ])('%s is not reported', async (_setUp, app) => {
    await sendTwo(app())
    expect(lines).toEqual([])
  })
})

test('fetch: a forgotten return is named', async () => {
  await expect(onFetch(once, NAMED, () => undefined as never)(order())).rejects.toThrow(TypeError)
  expectLine('ended without a response')
})

test('Hono: a forgotten return is named', async () => {
  const app = new Hono().onError((_error, context) => context.json({}, 500))
  app.post('/orders', onHono(once, OPTIONS), () => undefined as never)
  await app.fetch(order())
  expectLine('ended without a response')
})

test('Koa: a forgotten body is named', async () => {
  const app = new Koa()
  app.use(onKoa(once, NAMED))
  await sendTwo(app.callback())
  expectLine('Set ctx.body')
})

test("the line for a handler's error has its place and not its message", async () => {
  await sendTwo(onNode(once, NAMED, () => Promise.reject(new RangeError('secret'))))
  expectLine('RangeError at reports/set-up-warnings')
})

test('onError takes the place of the console, and an error after the time-out is still seen', async () => {
  const onError = vi.fn()
  let fail = (_error: Error) => {}
  const late = new Promise<never>((_resolve, reject) => {
    fail = reject
  })
  await onFetch(once, { ...NAMED, timeoutMs: 100, onError }, () => late)(order())
  expect(lines).toEqual([])
  fail(new RangeError('secret'))
  await eventually('the line', () => lines.length > 0)
  expectLine('the handler failed too: RangeError')
  expect(onError).toHaveBeenCalledOnce()
})
