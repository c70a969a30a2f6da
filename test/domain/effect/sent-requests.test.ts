/** The requests that a call has sent decide whether it has used its key, has happened, or is billed. */
import { createHash } from 'node:crypto'
import { once as event } from 'node:events'
import { createServer, type RequestListener, request as send } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { gzipSync } from 'node:zlib'
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { evidenceOf } from '../../../src/domain/effect/repair-evidence.ts'
import type { CallContext } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { MINUTE_MS, RunningShop } from '../job/defaults/running.ts'

type Client = (url: string, key: string) => Promise<unknown>

async function serve(listener: RequestListener): Promise<string> {
  const server = createServer((request, response) => void text(request).then(() => listener(request, response)))
  await event(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`
}

const post = (url: string, init: RequestInit = {}) => fetch(url, { method: 'POST', body: '{}', ...init })
const json = (url: string, init?: RequestInit) => post(url, init).then((response) => response.json())

function byNodeHttp(url: string, chunks: readonly string[], header?: string): Promise<unknown> {
  const request = send(url, { method: 'POST' })
  if (header !== undefined) request.setHeader('x-token', header)
  for (const chunk of chunks) request.write(chunk)
  return event(request.end(), 'response').then(([response]) => text(response))
}

async function run(call: (context: CallContext) => unknown, options: object = {}): Promise<RunningShop> {
  const shop = new RunningShop(memory())
  await shop.begin((op) =>
    op.effect('send', { request: null, delivery: 'keyed', call: (_, context) => call(context), ...options }),
  )
  for (let round = 0; round < 2; round++) await shop.pass(MINUTE_MS)
  return shop
}

describe('a keyed call whose first response is lost', () => {
  const hashed = (key: string) => createHash('sha1').update(key).digest('hex')
  const token = (url: string) => json(`${url}/connect`, { body: 'grant_type=client_credentials' })
  /** Loses the first response for this path. */
  function losing(path: string): Promise<string> {
    let isLost = false
    return serve((request, response) => {
      if (isLost || !request.url?.startsWith(path)) return void response.end('{}')
      isLost = true
      request.socket.destroy()
    })
  }

  test.for<[string, Client]>([
    ['a header', (url, key) => json(url, { headers: { 'x-token': key } })],
    ['its address', (url, key) => json(`${url}?ref=${key}`)],
    ['a JSON body', (url, key) => json(url, { body: JSON.stringify({ ref: key }) })],
    [
      'a form, in capitals without dashes',
      (url, key) => json(url, { body: new URLSearchParams({ ref: key.replaceAll('-', '').toUpperCase() }) }),
    ],
    ['a hash in a key-like field', (url, key) => json(url, { body: JSON.stringify({ clientToken: hashed(key) }) })],
    ['a compressed body', (url, key) => json(url, { body: gzipSync(key), headers: { 'content-encoding': 'gzip' } })],
    ['a binary body', (url, key) => json(url, { body: btoa(key), headers: { 'content-type': 'application/jose' } })],
    ['a late header of node:http', (url, key) => byNodeHttp(url, ['{}'], key)],
    ['two chunks of node:http', (url, key) => byNodeHttp(url, [key.slice(0, 4), key.slice(4, 9)])],
  ])('is repeated if its key is in %s', async ([, client]) => {
    const url = await losing('/')
    const shop = await run(({ idempotencyKey }) => client(url, idempotencyKey))
    expect([await shop.state(), shop.warnings.some(({ code }) => code === 'effect-key-unused')]).toEqual([
      'succeeded',
      false,
    ])
  })

  test.for<[string, Client, object?]>([
    ['fetch', (url) => json(`${url}/charge`)],
    ['fetch without a body', (url) => json(`${url}/charge`, { body: null })],
    ['node:http', (url) => byNodeHttp(`${url}/charge`, ['{', '}'])],
    ['fetch after a token', (url) => token(url).then(() => json(`${url}/charge`))],
    ['fetch after a search for the key', (url, key) => fetch(`${url}?${key}`).then(() => json(`${url}/charge`))],
    ['fetch, with a key of its own', (url) => json(`${url}/charge`), { key: 'order-73519246' }],
  ])('I10: is unknown if %s has sent it without the key that it has read', async ([, client, options]) => {
    const url = await losing('/charge')
    const shop = await run(({ idempotencyKey }) => client(url, idempotencyKey), options)
    expect([await shop.state(), shop.warnings.some(({ code }) => code === 'effect-key-unused')]).toEqual([
      'unknown',
      true,
    ])
  })

  test.for<[string, Client]>([
    ['/connect', token],
    ['/v1/login', (url) => json(`${url}/v1/login`)],
  ])('is repeated if that was the response of %s with a token', async ([path, client]) => {
    const url = await losing(path)
    const shop = await run(({ idempotencyKey: key }) => client(url, key).then(() => json(url, { body: key })))
    expect(await shop.state()).toBe('succeeded')
  })

  test('I10: has its missing key stored while it waits, so that a crash does not repeat it', async () => {
    const { promise: stored, resolve } = Promise.withResolvers<void>()
    const url = await serve((_, response) => void stored.then(() => response.end('{}')))
    const shop = new RunningShop(memory())
    const call = (_: null, { idempotencyKey }: CallContext) => json(url).then(() => idempotencyKey)
    const running = shop.once.run(shop.job, (op) => op.effect('send', { request: null, delivery: 'keyed', call }))
    await eventually('the finding is stored', async () =>
      (await shop.steps()).some((step) => evidenceOf(step).ignoresKey),
    )
    resolve()
    expect((await running).state).toBe('succeeded')
  })
})

describe('a successful response', () => {
  const answering = (status: number, type: string | undefined, body: string) =>
    vi.fn<RequestListener>(
      (_, response) => void response.writeHead(status, type ? { 'content-type': type } : {}).end(body),
    )
  const valueOf = async (shop: RunningShop) => (await shop.define(() => {}).run(shop.job)).value

  test.for([
    [202, undefined, ''],
    [200, 'application/json', ''],
    [200, 'text/plain', 'ok'],
    [200, 'text/html', 'ok'],
  ] as const)(
    'with status %d, type %s and the body "%s" has happened, although json() throws',
    async ([status, type, body]) => {
      const listener = answering(status, type, body)
      const url = await serve(listener)
      const shop = await run(() => json(url), { delivery: 'at-least-once', keep: ({ id }: { id: string }) => id })
      expect([await shop.state(), await valueOf(shop), listener.mock.calls.length]).toEqual(['succeeded', undefined, 1])
    },
  )

  test('that is plain text books no payment, and is not repeated', async () => {
    const listener = answering(200, 'text/plain', 'DECLINED')
    const url = await serve(listener)
    const shop = await run(({ idempotencyKey }) => json(url, { body: idempotencyKey }), { facts: { direction: 'in' } })
    expect([await shop.state(), listener.mock.calls.length]).toEqual(['unknown', 1])
  })

  test.for<[string, string, string, (url: string) => Promise<unknown>]>([
    ['a page', 'text/html', '<h1>Maintenance</h1>', json],
    [
      "a model's invalid JSON",
      'application/json',
      '{"text":"Sure! {"}',
      async (url) => JSON.parse(((await json(url)) as { text: string }).text),
    ],
    ['one of two unsafe requests', 'text/plain', 'ok', (url) => post(url).then(() => json(url))],
    ['that for a token', 'text/plain', 'ok', (url) => json(`${url}/oauth/token`)],
  ])('is asked for again after a SyntaxError on %s', async ([, type, body, client]) => {
    const url = await serve(answering(200, type, body))
    const shop = await run(() => client(url), { delivery: 'at-least-once' })
    expect([await shop.state(), await shop.reason()]).toEqual([
      'processing',
      expect.stringContaining('failed after a 2xx'),
    ])
  })

  test.for([
    ['{"id":"m_1"}', { id: 'm_1' }],
    ['ok', 'ok'],
    ['', undefined],
  ] as const)('with the body %j is read if call returns it', async ([body, value]) => {
    const url = await serve(answering(200, undefined, body))
    const shop = await run(() => post(url), { delivery: 'at-most-once' })
    expect([await shop.state(), await valueOf(shop)]).toEqual(['succeeded', value])
  })

  test('that is a page is no result if call returns it, and is not repeated', async () => {
    const listener = answering(200, 'text/html', '<h1>Maintenance</h1>')
    const url = await serve(listener)
    const shop = await run(() => post(url), { delivery: 'at-least-once' })
    expect([await shop.state(), listener.mock.calls.length]).toEqual(['unknown', 1])
  })
})

describe('an at-least-once call', () => {
  const status =
    (code: number): RequestListener =>
    (_, response) =>
      void response.writeHead(code).end()
  /** As the SDKs of models throw their own time-out: without a name, a code or a cause. */
  const bare = (url: string) => post(url).catch(() => Promise.reject(new Error('Request timed out.')))

  test.for<[string, RequestListener, string, boolean]>([
    ['no response', ({ socket }) => void socket.destroy(), '', true],
    ['a 504', status(504), '', true],
    ['a 524', status(524), '', true],
    ['a 502', status(502), '', false],
    ['a 503', status(503), '', false],
    ['a 504 for its token', status(504), '/token', false],
  ])('that gets %s is counted as billed or not', async ([, listener, path, isPaid]) => {
    const url = await serve(listener)
    const shop = await run(() => bare(url + path), { delivery: 'at-least-once', patienceMs: 0 })
    expect(/^attempt \d of 8 of the call "send" got no response/.test(String(await shop.reason()))).toBe(isPaid)
  })

  test('that gets no response is told of the limit of fetch', async () => {
    const url = await serve(({ socket }) => void socket.destroy())
    const shop = await run(() => bare(url), { delivery: 'at-least-once' })
    expect(shop.warnings.find(({ code }) => code === 'provider-failed')?.message).toContain('headersTimeout')
  })
})
