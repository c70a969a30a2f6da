/** Handlers that close the connection in unusual ways instead of answering: they have ended, and free their key. */
import { randomUUID } from 'node:crypto'
import http, { type ServerResponse } from 'node:http'
import http2 from 'node:http2'
import type { AddressInfo } from 'node:net'
import { expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/node/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { listen } from '../../support/http/adapters/node.ts'
import { send } from '../../support/http/client.ts'

const HOUR_MS = 3_600_000
const once = createOnce({ store: memory() })
const route = { scope: () => 'acme', onError: () => {}, timeoutMs: HOUR_MS }

/** Closes at the first call and answers at the second. */
function closingOnce(close: () => unknown, response: ServerResponse, calls: { count: number }): void {
  calls.count += 1
  if (calls.count === 1) {
    close()
    return
  }
  response.writeHead(201).end('done')
}

test('B01: a handler that closes the connection inside a step', async () => {
  const calls = { count: 0 }
  const listener = idempotency(
    once,
    { ...route, operation: 'in-step', mode: 'run' },
    async (request, response, { op }) => {
      await op.transaction('close', () => void request.socket.destroy())
      closingOnce(() => {}, response, calls)
    },
  )
  const server = await listen(http.createServer(listener))
  const post = () => send(server.port, { path: '/', key, body: '{}' })
  const key = randomUUID()
  try {
    await expect(post()).rejects.toMatchObject({ code: 'ECONNRESET' })
    await eventually('the key is free', async () => (await post()).status === 201)
  } finally {
    await server.close()
  }
})

test.each<[string, (stream: http2.ServerHttp2Stream) => unknown]>([
  ['closes its stream', (stream) => stream.close(http2.constants.NGHTTP2_INTERNAL_ERROR)],
  ['destroys its stream', (stream) => stream.destroy()],
  ['destroys its stream with an error', (stream) => stream.destroy(new Error('no'))],
])('B01: over HTTP/2 a handler that %s', async (name, close) => {
  const calls = { count: 0 }
  const listener = idempotency(once, { ...route, operation: name }, (_, response) => {
    const { stream } = response as unknown as http2.Http2ServerResponse
    return closingOnce(() => close(stream), response, calls)
  })
  const server = http2.createServer(listener as unknown as Parameters<typeof http2.createServer>[1])
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const session = http2.connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  const key = randomUUID()
  const post = () =>
    new Promise<number>((resolve) => {
      const stream = session.request({ ':method': 'POST', ':path': '/', 'idempotency-key': key })
      let status = 0
      stream.on('response', (headers) => {
        status = Number(headers[':status'])
      })
      stream.on('error', () => {})
      stream.on('close', () => resolve(status))
      stream.resume().end('work')
    })
  try {
    expect(await post()).toBe(0)
    await eventually('the key is free', async () => (await post()) === 201)
  } finally {
    session.destroy()
    await new Promise((resolve) => server.close(resolve))
  }
})
