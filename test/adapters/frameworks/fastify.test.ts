/** Features of Fastify: hooks that work on every answer. */
import { randomUUID } from 'node:crypto'
import type { AddressInfo } from 'node:net'
import { PassThrough, type Readable } from 'node:stream'
import { text } from 'node:stream/consumers'
import { fastify } from 'fastify'
import { expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/fastify/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { send } from '../../support/http/client.ts'

test('I3: the result of onSend hooks is stored, and they do not work on it a second time', async () => {
  const once = createOnce({ store: memory() })
  const app = fastify({ forceCloseConnections: true })
  const statuses: number[] = []
  app.addHook('onRequest', async (_request, reply) => {
    reply.header('access-control-allow-origin', '*')
  })
  app.addHook('onSend', async (_request, _reply, payload) => JSON.stringify({ wrapped: String(payload) }))
  app.addHook('onResponse', async (_request, reply) => {
    statuses.push(reply.statusCode)
  })
  const guarded = { ...idempotency(once, { scope: () => 'acme' }) }
  app.post('/orders', guarded, async (_request, reply) => reply.code(201).send({ id: 7 }))
  app.post('/bare', guarded, async (_request, reply) => {
    reply.hijack()
    reply.raw.writeHead(201).end('bare')
  })
  await app.listen({ port: 0, host: '127.0.0.1' })
  const { port } = app.server.address() as AddressInfo
  const key = randomUUID()
  const post = (body: string, path = '/orders') => send(port, { path, key, body })
  try {
    const first = await post('{}')
    const again = await post('{}')
    expect(again.headers['idempotent-replayed']).toBe('true')
    expect([again.status, again.text]).toEqual([201, '{"wrapped":"{\\"id\\":7}"}'])
    expect(again.text).toBe(first.text)
    for (const name of ['content-type', 'access-control-allow-origin']) {
      expect(again.headers[name]).toBe(first.headers[name])
    }
    // A problem is an answer of its own.
    const refused = await post('{"other":1}')
    expect([refused.status, Object.keys(refused.json())]).toEqual([422, ['wrapped']])
    const bare = [await post('{}', '/bare'), await post('{}', '/bare')]
    expect(bare.map(({ text, headers }) => [text, headers['content-type']])).toEqual(
      Array.from({ length: 2 }, () => ['bare', undefined]),
    )
  } finally {
    await app.close()
  }
  expect(statuses).toEqual([201, 201, 422, 201, 201])
})

test('T7: another body under the same key is refused, with every kind of parser and after a slow hook', async () => {
  const once = createOnce({ store: memory() })
  const app = fastify({ forceCloseConnections: true })
  app.addContentTypeParser('text/untouched', (_request, _payload, done) => done(null))
  app.addContentTypeParser('text/iterated', async (_request: unknown, payload: AsyncIterable<Buffer>) => {
    const chunks: Buffer[] = []
    for await (const chunk of payload) chunks.push(chunk)
    return Buffer.concat(chunks).toString()
  })
  const late = async () => {
    await new Promise((resolve) => setImmediate(resolve))
  }
  const guarded = idempotency(once, { scope: () => 'acme', operation: 'order' })
  app.post('/orders', { ...guarded }, async (_request, reply) => reply.code(201).send({}))
  app.post('/late', { ...guarded, onRequest: late }, async (_request, reply) => reply.code(201).send({}))
  await app.listen({ port: 0, host: '127.0.0.1' })
  const { port } = app.server.address() as AddressInfo
  try {
    for (const path of ['/orders', '/late']) {
      for (const type of ['application/json', 'text/plain', 'text/untouched', 'text/iterated']) {
        const key = randomUUID()
        const post = (body: string) => send(port, { path, key, body, headers: { 'content-type': type } })
        const statuses = [await post('{"a":1}'), await post('{"a":2}'), await post('{"a":1}')].map(
          ({ status }) => status,
        )
        expect([path, type, ...statuses]).toEqual([path, type, 201, 422, 201])
      }
    }
  } finally {
    await app.close()
  }
})

test('T7: a parser that hands on a stream hands on each byte once', async () => {
  const once = createOnce({ store: memory() })
  const app = fastify({ forceCloseConnections: true })
  app.addContentTypeParser('text/csv', (_request, payload, done) => done(null, payload.pipe(new PassThrough())))
  app.post('/pay', { ...idempotency(once, { scope: () => 'acme' }) }, async (request, reply) =>
    reply.code(201).send(await text(request.body as Readable)),
  )
  await app.listen({ port: 0, host: '127.0.0.1' })
  const { port } = app.server.address() as AddressInfo
  try {
    for (const body of ['pay=100\n', 'pay=100\n'.repeat(20_000)]) {
      const paid = await send(port, { path: '/pay', key: randomUUID(), body, headers: { 'content-type': 'text/csv' } })
      expect([paid.status, paid.text === body]).toEqual([201, true])
    }
  } finally {
    await app.close()
  }
})

test('a guarded route answers a request that was injected, and its repeat', async () => {
  const once = createOnce({ store: memory() })
  const app = fastify()
  app.post('/orders', { ...idempotency(once, { scope: () => 'acme' }) }, async ({ body }, reply) =>
    reply.code(201).send({ got: body }),
  )
  const headers = { 'idempotency-key': randomUUID() }
  const answers = []
  for (const cents of [1, 1, 2]) {
    const { statusCode, body } = await app.inject({ method: 'POST', url: '/orders', headers, payload: { cents } })
    answers.push(statusCode === 201 ? body : statusCode)
  }
  expect(answers).toEqual(['{"got":{"cents":1}}', '{"got":{"cents":1}}', 422])
  await app.close()
})
