/** Every URL here names the test's own server on 127.0.0.1. */
import { once as emitted } from 'node:events'
import { createServer, type RequestListener } from 'node:http'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { expect, onTestFinished, test, vi } from 'vitest'
import { type SignedPostOptions, signedPost, standardWebhooks } from '../../../src/adapters/webhooks/index.ts'
import { publicPost } from '../../../src/adapters/webhooks/public-post.ts'
import { createOnce, type Warning } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'

const signer = standardWebhooks({ secrets: `whsec_${btoa('the secret of this test')}` })

async function serve(listener: RequestListener = (_request, response) => response.end()) {
  const seen = { port: 0, connections: 0 }
  const server = createServer(listener).on('connection', () => (seen.connections += 1))
  await emitted(server.listen(0, '127.0.0.1'), 'listening')
  onTestFinished(() => server.close().closeAllConnections())
  return Object.assign(seen, { port: (server.address() as AddressInfo).port })
}

async function postTwice(environment: string | undefined, options: SignedPostOptions, host = '127.0.0.1') {
  const receiver = await serve()
  const warnings: Warning[] = []
  const once = createOnce({ store: memory(), onEvent: (warning) => warnings.push(warning) })
  vi.stubEnv('NODE_ENV', environment)
  onTestFinished(() => once.close().then(() => void vi.unstubAllEnvs()))
  const post = { ...signedPost(signer, `http://${host}:${receiver.port}/`, {}, options), patienceMs: 0 }
  const notice = once.define('notice', {
    key: (id: string) => id,
    failuresMax: 1,
    handler: (op) => op.effect('post', post),
  })
  for (const id of ['first', 'second']) await notice.add(id)
  await (await once.work()).drain()
  return { state: (await once.admin.show({ scope: 'notice', key: 'first' }))?.state, receiver, warnings }
}

test.for(['127.0.0.1', 'localhost', '2130706433', '0x7f.1', '[::ffff:127.0.0.1]'])(
  'by default, a post opens no connection to %s, and says why',
  async (host) => {
    const { state, receiver, warnings } = await postTwice('production', {}, host)
    expect([state, receiver.connections]).toEqual(['parked', 0])
    expect(warnings.map(({ message }) => message).join()).toContain('PRIVATE_ADDRESS')
    expect(warnings.map(({ message }) => message).join()).not.toContain('may have taken effect')
  },
)

test.for<[string | undefined, SignedPostOptions]>([
  [undefined, {}],
  ['', {}],
  ['staging', {}],
  ['production', { publicOnly: true, fetch: null as never }],
  ['production', { publicOnly: null as never }],
])('with NODE_ENV %j and %j, the address is checked', async ([environment, options]) => {
  const { state, receiver } = await postTwice(environment, options)
  expect([state, receiver.connections]).toEqual(['parked', 0])
})

test.for([
  [undefined, 'succeeded'],
  ['production', 'parked'],
])(
  'under node --test with NODE_ENV %j, a job that posts to a private address ends as %s',
  async ([environment, state]) => {
    vi.stubEnv('NODE_TEST_CONTEXT', 'child-v8')
    expect(await postTwice(environment, {})).toMatchObject({ state })
  },
)

test.for<[string, SignedPostOptions]>([
  ['test', { publicOnly: true }],
  ['test', {}],
  ['development', {}],
  ['production', { publicOnly: false }],
])('in %s, a post with %j reaches a private address without a warning', async ([environment, options]) => {
  expect(await postTwice(environment, options)).toMatchObject({ state: 'succeeded', warnings: [] })
})

test("the application's own fetch sends the post, and nothing is checked", async () => {
  const own = vi.fn(fetch)
  expect(await postTwice('production', { publicOnly: true, fetch: own })).toMatchObject({
    state: 'succeeded',
    warnings: [],
  })
  expect(own).toHaveBeenCalledTimes(2)
})

function postAllowed(port: number, signal = new AbortController().signal) {
  const post = { method: 'POST', headers: { 'webhook-id': 'e-1' }, body: 'größer', signal }
  return publicPost(new URL(`http://127.0.0.1:${port}/hooks?shop=7`), post, () => false)
}

test('an allowed receiver gets the whole request, and neither its redirect nor its endless body is followed', async () => {
  const got: unknown[] = []
  const { port } = await serve((request, response) => {
    void text(request).then((body) => {
      got.push(request.url, request.headers['webhook-id'], request.headers['content-length'], body)
      response.writeHead(307, { location: '/other', 'retry-after': '3' }).write('more follows')
    })
  })
  const { status, headers } = await postAllowed(port)
  expect([status, headers.get('retry-after'), got]).toEqual([307, '3', ['/hooks?shop=7', 'e-1', '8', 'größer']])
})

test.for(['a reset', 'an upgrade', 'an abort'])('%s fails the post', async (fault) => {
  const aborting = new AbortController()
  const { port } = await serve(({ socket }) => {
    if (fault === 'a reset') socket.destroy()
    else if (fault === 'an abort') aborting.abort()
    else socket.write('HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: other\r\n\r\n')
  })
  await expect(postAllowed(port, aborting.signal)).rejects.toThrow('fetch failed')
})
