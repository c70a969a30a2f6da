/** Hosts that read or change a webhook's body: the warning names what was checked, and each cure that it names works. */
import 'reflect-metadata'
import { randomUUID } from 'node:crypto'
import http from 'node:http'
import { PassThrough } from 'node:stream'
import { buffer } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import { Controller, Module, Post, Req, Res } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { ExpressAdapter, type NestExpressApplication } from '@nestjs/platform-express'
import { FastifyAdapter } from '@nestjs/platform-fastify'
import express from 'express'
import { type FastifyInstance, fastify } from 'fastify'
import { beforeEach, expect, onTestFinished, test } from 'vitest'
import * as onExpress from '../../../src/adapters/frameworks/express/index.ts'
import * as onFastify from '../../../src/adapters/frameworks/fastify/index.ts'
import * as onFetch from '../../../src/adapters/frameworks/fetch/index.ts'
import * as onHono from '../../../src/adapters/frameworks/hono/index.ts'
import * as onKoa from '../../../src/adapters/frameworks/koa/index.ts'
import * as onNest from '../../../src/adapters/frameworks/nestjs/index.ts'
import * as onNode from '../../../src/adapters/frameworks/node/index.ts'
import { custom, stripe, twilio } from '../../../src/adapters/webhooks/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { listen } from '../../support/http/adapters/node.ts'
import { type Sent, send } from '../../support/http/client.ts'
import { SECRET, stripePost } from '../../support/http/signers.ts'
import { getRequestListener, Hono, Koa } from '../../support/http/vendors.ts'

type Listener = http.RequestListener
type Kept = http.IncomingMessage & { rawBody?: Buffer | string; body?: unknown }

const path = '/hook'
const post = () => stripePost({ id: randomUUID(), text: 'é' })
let logged = ''

beforeEach(() => {
  logged = ''
})

function given() {
  const onEvent = ({ message }: { readonly message: string }) => {
    logged = message
  }
  return [
    createOnce({ store: memory(), onEvent }),
    { from: stripe({ secrets: ['whsec_old', SECRET] }) },
    () => {},
  ] as const
}

async function statusOf(listener: Listener, sent: Omit<Sent, 'path'> = post()): Promise<number> {
  const server = await listen(http.createServer(listener))
  onTestFinished(() => server.close())
  return (await send(server.port, { path, ...sent })).status
}

/** A host that parses each request before the application gets it. */
const parsing =
  (listener: Listener, keep: (request: Kept, bytes: Buffer) => unknown = () => {}): Listener =>
  (request, response) =>
    void buffer(request).then((bytes) => {
      keep(Object.assign(request, { body: JSON.parse(String(bytes)) }), bytes)
      listener(request, response)
    })
const cloudFunction = (listener: Listener) =>
  parsing(listener, (request, rawBody) => Object.assign(request, { rawBody }))

async function ofFastify(prepare: (app: FastifyInstance) => unknown): Promise<Listener> {
  const app = fastify()
  prepare(app)
  await app.ready()
  return app.routing.bind(app)
}

const FRAMEWORKS: Readonly<Record<string, () => Listener | Promise<Listener>>> = {
  node: () => onNode.webhook(...given()),
  Express: () => express().all(path, onExpress.webhook(...given())),
  Koa: () => new Koa().use(onKoa.webhook(...given()) as never).callback(),
  Fastify: () => ofFastify((app) => app.all(path, onFastify.webhook(...given()))),
}

test.each(Object.entries(FRAMEWORKS))('%s: a host that parses first must keep the bytes', async (_name, make) => {
  expect(await statusOf(parsing(await make()))).toBe(500)
  expect(logged).toMatch(/needs the raw bytes, and found .* set rawBody of Node's request/)
  expect(await statusOf(cloudFunction(await make()))).toBe(200)
  // Vercel's helpers offer the bytes again.
  const offer = (request: Kept, bytes: Buffer) => {
    const again = new PassThrough().end(bytes)
    request.read = () => again.read()
  }
  expect(await statusOf(parsing(await make(), offer))).toBe(200)
})

test('Hono and a guarded route of Koa find the bytes of a cloud function too', async () => {
  const hono = new Hono().use(path, onHono.webhook(...given()))
  expect(await statusOf(cloudFunction(getRequestListener(hono.fetch)))).toBe(200)
  // The host decompresses, and leaves the header.
  const { headers, body } = post()
  const inflated = { headers: { ...headers, 'content-encoding': 'gzip' }, body }
  expect(await statusOf(cloudFunction(getRequestListener(hono.fetch)), inflated)).toBe(200)
  const guard = onKoa.idempotency(given()[0], { scope: () => 'shop', operation: 'POST /hook' })
  const koa = new Koa().use(guard).use(async (context) => Object.assign(context, { status: 201 }))
  expect(await statusOf(cloudFunction(koa.callback()), { key: randomUUID(), body: '{"a":1}' })).toBe(201)
})

test('Fastify: the route works outside the plugin whose hook reads the body', async () => {
  const app = await ofFastify((root) =>
    root.all(path, onFastify.webhook(...given())).register(async (plugin) => {
      plugin.addHook('onRequest', async ({ raw }) => void (await buffer(raw)))
      plugin.all('/inside', onFastify.webhook(...given()))
    }),
  )
  expect(await statusOf(app, { ...post(), path: '/inside' } as Sent)).toBe(500)
  expect(logged).toContain('outside the plugin')
  expect(await statusOf(app)).toBe(200)
})

test('a body that was written anew on the host is named by its length', async () => {
  const rewrite = (request: Kept) => Object.assign(request, { rawBody: JSON.stringify(request.body) })
  const sent = post()
  expect(await statusOf(parsing(onNode.webhook(...given()), rewrite), sent)).toBe(401)
  expect(logged).toMatch(
    /the body that a parser or the host has kept, \d+ bytes, but Content-Length says \d+\. .* not JSON\.stringify/,
  )
})

test('fetch: a Request needs the bytes of the cloud function, or a clone', async () => {
  const { headers, body } = post()
  const route = onFetch.webhook(...given())
  const request = (text: string) =>
    new Request('http://127.0.0.1/', {
      method: 'POST',
      headers: { ...headers, 'content-length': String(Buffer.byteLength(body)) },
      body: text,
    })
  expect((await route(request(JSON.stringify(JSON.parse(body))))).status).toBe(401)
  expect(logged).toMatch(/but Content-Length says .* make req\.rawBody its body/)
  const read = request(body)
  const clone = read.clone()
  await read.json()
  expect((await route(read)).status).toBe(500)
  expect(logged).toContain('request.clone()')
  expect((await route(clone)).status).toBe(200)
})

test('a gateway must pass a compressed body in Base64', async () => {
  const { headers, body } = post()
  const route = onFetch.gatewayWebhook(...given())
  const event = { headers: { ...headers, 'content-encoding': 'gzip' } }
  expect((await route({ ...event, body: String(gzipSync(body)) })).statusCode).toBe(401)
  expect(logged).toContain('Base64 for compressed bodies')
  expect((await route({ ...event, body: gzipSync(body).toString('base64'), isBase64Encoded: true })).statusCode).toBe(
    200,
  )
})

test('behind a proxy that changes the post, the warning lists what was checked, and quotes nothing', async () => {
  const { headers, body } = post()
  const route = onNode.webhook(...given())
  const length = (text: string) => ({ ...headers, 'content-length': String(Buffer.byteLength(text)) })
  const parsed = JSON.stringify(JSON.parse(body))
  expect(await statusOf(route, { headers: length(parsed), body: parsed })).toBe(401)
  expect(logged).toMatch(
    /every proxy passes the body on without parsing it\. Checked: 2 secrets; 1 signature after "v1=" in the header stripe-signature; a timestamp that is \d+ s old; the raw body, \d+ bytes, as Content-Length says\.$/,
  )
  expect(await statusOf(route, { headers: { ...headers, 'content-encoding': 'gzip' }, body })).toBe(400)
  expect(logged).toContain('must remove that header')
  expect(await statusOf(route, { headers, body })).toBe(200)
})

test('Twilio behind a proxy that removes a part of the path: the warning names the URL, and the whole one works', async () => {
  const url = `https://shop.example/api${path}?token=hunter2`
  const sent = { ...twilio({ secrets: SECRET, url }).sign({ MessageSid: 'SM1' }), path: `${path}?token=hunter2` }
  const route = (known: string) =>
    onNode.webhook(given()[0], { from: twilio({ secrets: SECRET, url: known }) }, () => {})
  expect(await statusOf(route('https://shop.example?token=hunter2'), sent)).toBe(401)
  expect(logged).toMatch(
    /for the URL https:\/\/shop\.example with the request's path\. .* Checked: 1 secret; the raw body/,
  )
  expect(logged).not.toContain('hunter2')
  expect(await statusOf(route(url), sent)).toBe(200)
})

type Prepare = (app: NestExpressApplication, route: object) => unknown

async function statusOfNest(platform: object, prepare: Prepare): Promise<number> {
  const route = onNest.webhook(...given())
  class Hooks {
    receive(request: object, response: object) {
      return route(request, response)
    }
  }
  Req()(Hooks.prototype, 'receive', 0)
  Res()(Hooks.prototype, 'receive', 1)
  Post(path)(Hooks.prototype, 'receive', Object.getOwnPropertyDescriptor(Hooks.prototype, 'receive') ?? {})
  Controller()(Hooks)
  const module = class {}
  Module({ controllers: [Hooks] })(module)
  const bodyParser = platform instanceof ExpressAdapter
  const options = {
    logger: false,
    abortOnError: false,
    forceCloseConnections: true,
    rawBody: true,
    bodyParser,
  } as const
  const app = await NestFactory.create<NestExpressApplication>(module, platform as never, options)
  prepare(app, route)
  await app.listen(0, '127.0.0.1')
  onTestFinished(() => app.close())
  return (await send((app.getHttpServer().address() as { readonly port: number }).port, { path, ...post() })).status
}

test('NestJS on Express with a parser of its own: both cures work', async () => {
  const status = (prepare: Prepare) => statusOfNest(new ExpressAdapter(), prepare)
  expect(await status((app) => app.use(express.json({ limit: '5mb' })))).toBe(500)
  expect(logged).toMatch(/only a parsed body\. .*app\.use\(path, route\).*app\.useBodyParser\('json', options\)/)
  expect(await status((app, route) => app.use(path, route).use(express.json()))).toBe(200)
  expect(await status((app) => app.useBodyParser('json', { limit: '5mb' }))).toBe(200)
})

test('NestJS on Fastify with a parser of its own: both cures work', async () => {
  const status = (keeps: boolean, prepare: Prepare = () => {}) => {
    const platform = new FastifyAdapter()
    platform.getInstance().addContentTypeParser('application/json', { parseAs: 'buffer' }, (request, rawBody, done) => {
      if (keeps) Object.assign(request, { rawBody })
      done(null, JSON.parse(String(rawBody)))
    })
    return statusOfNest(platform, prepare)
  }
  expect(await status(false)).toBe(500)
  expect(logged).toMatch(/app\.use\(path, route\).*must set request\.rawBody/)
  expect(await status(false, (app, route) => app.use(path, route))).toBe(200)
  expect(await status(true)).toBe(200)
})

test('text that a parser has decoded is not decoded again, and is refused if it lost characters', async () => {
  const seen: unknown[] = []
  const signature = { header: 'x-token', algorithm: 'token' } as const
  const from = custom({ name: 'bank', secrets: SECRET, signature, id: ({ payload }) => payload.name })
  const route = onExpress.webhook(given()[0], { from, writes: 'none' }, ({ id }) => void seen.push(id))
  const headers = { 'x-token': SECRET, 'content-type': 'application/json; charset=windows-1251' }
  const sent = { headers, body: Buffer.from('{"name":"\xc8\xe2\xe0\xed"}', 'latin1') }
  const asUtf8 = parsing(express().use(route), (request, bytes) => Object.assign(request, { rawBody: String(bytes) }))
  expect(await statusOf(asUtf8, sent)).toBe(500)
  expect(logged).toContain('The route needs the raw bytes')
  expect(await statusOf(express().use(express.text({ type: '*/*' }), route), sent)).toBe(200)
  const onText = onHono.webhook(given()[0], { from, writes: 'none' }, ({ id }) => void seen.push(id))
  let keepsBytes = false
  const hono = new Hono().use(path, async (context) => {
    await context.req.text()
    // Hono 5 keeps the bytes of text that is not UTF-8, and Hono 4 does not.
    keepsBytes = 'arrayBuffer' in context.req.bodyCache
    return await onText(context)
  })
  const { status } = await hono.request(path, { method: 'POST', ...sent })
  expect([status, seen]).toEqual(keepsBytes ? [200, ['Иван', 'Иван']] : [500, ['Иван']])
})

const CHUNKED = { 'transfer-encoding': 'chunked' }
const GZIP = { 'content-encoding': 'gzip' }
const NAMED = '{"name":"Müller"}'

test.for([
  ['text', 'utf-8', CHUNKED, Buffer.from(NAMED, 'latin1'), []],
  ['text', 'utf-8', GZIP, gzipSync(Buffer.from(NAMED, 'latin1')), []],
  ['text', 'iso-8859-2', GZIP, gzipSync(Buffer.from(NAMED, 'latin1')), ['Müller']],
  ['text', 'utf-16le', GZIP, gzipSync(Buffer.from(NAMED, 'utf16le')), ['Müller']],
  ['raw', 'utf-16le', CHUNKED, Buffer.from('{"name":"Ada"}', 'utf16le'), ['Ada']],
] as const)(
  'without a length, the %s parser and %s garble no name (%#)',
  async ([parser, charset, more, body, ids]) => {
    const seen: unknown[] = []
    const signature = { header: 'x-token', algorithm: 'token' } as const
    const from = custom({ name: 'bank', secrets: SECRET, signature, id: ({ payload }) => payload.name })
    const route = onExpress.webhook(given()[0], { from, writes: 'none' }, ({ id }) => void seen.push(id))
    const headers = { 'x-token': SECRET, 'content-type': `application/json; charset=${charset}`, ...more }
    const status = await statusOf(express().use(express[parser]({ type: '*/*' }), route), { headers, body })
    expect([status, seen]).toEqual([ids.length === 0 ? 500 : 200, ids])
  },
)

test("without a length, a form behind the text parser keeps its escapes' charset", async () => {
  const seen: unknown[] = []
  const signature = { header: 'x-token', algorithm: 'token' } as const
  const from = custom({ name: 'bank', secrets: SECRET, signature, id: ({ payload }) => payload.name })
  const route = onExpress.webhook(given()[0], { from, writes: 'none' }, ({ id }) => void seen.push(id))
  const headers = { 'x-token': SECRET, 'content-type': 'application/x-www-form-urlencoded; charset=latin1', ...CHUNKED }
  const app = express().use(express.text({ type: '*/*' }), route)
  expect([await statusOf(app, { headers, body: 'name=M%FCller' }), seen]).toEqual([200, ['Müller']])
})

test('a signature proves that U+FFFD in a kept text was sent', async () => {
  const { headers, body } = stripePost({ id: randomUUID(), name: '\ufffd' })
  const app = express().use(express.text({ type: '*/*' }), onExpress.webhook(...given()))
  expect(await statusOf(app, { headers: { ...headers, ...GZIP }, body: gzipSync(body) })).toBe(200)
})

/** Does to a request what serverless-express does. */
const lambda =
  (listener: Listener): Listener =>
  (request, response) => {
    Object.assign(request.headers, { 'content-length': Number(request.headers['content-length']) })
    listener(request, response)
    request.readable = false
  }

test('behind an adapter for Lambda a webhook is applied, and a guard leaves the body to its parser', async () => {
  expect(await statusOf(lambda(express().use(onExpress.webhook(...given()))))).toBe(200)
  const guard = onExpress.idempotency(given()[0], { scope: () => 'acme', writes: 'none' })
  const app = express().post(path, guard, express.json(), (req, res) => void res.sendStatus(req.body.status))
  const body = JSON.stringify({ status: 201, text: ' '.repeat(70_000) })
  expect(await statusOf(lambda(app), { key: randomUUID(), body })).toBe(201)
})
