/** Scenarios: responses are sent, stored and replayed byte for byte. */
import assert from 'node:assert/strict'
import http from 'node:http'
import { gzipSync } from 'node:zlib'
import type { Reply } from '../../../support/http/adapter.ts'
import { assertProblem, assertReplay, json, type Scenario, staged } from './stage.ts'

const bytes = Uint8Array.from({ length: 256 }, (_, index) => index)

/** Answers whose replay must be the same, byte for byte. */
const ANSWERS: readonly (readonly [string, Reply])[] = [
  [
    'JSON',
    json(201, { id: 7, text: 'żółć \u0000' }, [
      ['etag', '"v1"'],
      ['location', '/orders/7'],
    ]),
  ],
  ['204', { status: 204 }],
  ['an empty body', { status: 200 }],
  ['the text 0', { status: 200, headers: [['content-type', 'text/plain']], body: '0' }],
  ['the JSON false', json(200, false)],
  ['the JSON null', json(200, null)],
  ['a redirect', { status: 303, headers: [['location', '/orders/7?a=1,2']] }],
  ['binary', { status: 200, headers: [['content-type', 'application/octet-stream']], body: bytes }],
  [
    'a file name with a comma',
    {
      status: 200,
      headers: [
        ['content-type', 'text/csv'],
        ['content-disposition', 'attachment; filename="a,b.csv"'],
      ],
      body: 'a,b',
    },
  ],
  [
    'a body that the handler compressed',
    {
      status: 200,
      headers: [
        ['content-type', 'text/plain'],
        ['content-encoding', 'gzip'],
      ],
      body: gzipSync('hello '.repeat(99)),
    },
  ],
  ['chunks', { status: 200, headers: [['content-type', 'application/octet-stream']], body: bytes, as: 'stream' }],
  [
    'chunks that the handler has announced',
    {
      status: 200,
      headers: [
        ['content-type', 'text/plain'],
        ['transfer-encoding', 'chunked'],
      ],
      body: 'one, two',
      as: 'stream',
    },
  ],
]

export const answerScenarios: readonly Scenario[] = [
  ...ANSWERS.map(
    ([kind, reply]): Scenario => ({
      name: `I3, SC13, B05: ${kind}: the first answer and its replay are the same, and the handler runs once`,
      run: (adapter, world) =>
        staged(adapter, world, { reply: () => reply }, async (stage) => {
          const first = await stage.post()
          assert.equal(first.status, reply.status, first.text)
          if (reply.body !== undefined) assert.deepEqual(first.body, Buffer.from(reply.body))
          assertReplay(first, await stage.post())
          assertReplay(first, await stage.post())
          assert.equal(stage.started, 1)
          assert.equal(await stage.written(), 1)
        }),
    }),
  ),
  {
    name: 'I3: a compressed answer is decoded for a repeat that does not accept its coding',
    run: (adapter, world) => {
      const text = 'hello '.repeat(99)
      const headers = [
        ['content-type', 'text/plain'],
        ['content-encoding', 'gzip'],
      ] as const
      const reply = (): Reply => ({ status: 200, headers, body: gzipSync(text) })
      return staged(adapter, world, { reply }, async (stage) => {
        const first = await stage.post({ headers: { 'accept-encoding': 'gzip, br' } })
        assertReplay(first, await stage.post({ headers: { 'accept-encoding': 'br;q=1, *;q=0.5' } }))
        for (const accepted of ['identity', 'br', 'gzip;q=0, *', '']) {
          const again = await stage.post({ headers: { 'accept-encoding': accepted } })
          assert.equal(again.headers['idempotent-replayed'], 'true')
          assert.equal(again.headers['content-encoding'], undefined)
          assert.equal(again.headers['content-type'], first.headers['content-type'])
          assert.equal(again.text, text)
        }
        assert.equal(stage.started, 1)
      })
    },
  },
  {
    name: 'SC15, T2: cookies and headers of one moment are sent once and not replayed; kept ones are',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        {
          options: { keepHeaders: ['x-total'] },
          reply: () =>
            json(201, {}, [
              ['set-cookie', 'a=1'],
              ['set-cookie', 'b=2'],
              ['x-total', '12'],
              ['x-other', 'no'],
              ['vary', 'accept'],
            ]),
        },
        async (stage) => {
          const first = await stage.post()
          assert.deepEqual(first.headers['set-cookie'], ['a=1', 'b=2'])
          assert.equal(first.headers['x-other'], 'no')
          const again = await stage.post()
          assertReplay(first, again)
          assert.equal(again.headers['set-cookie'], undefined)
          assert.equal(again.headers['x-other'], undefined)
          assert.equal(again.headers['vary'], undefined)
          assert.equal(again.headers['x-total'], '12')
          assert.equal(again.headers['cache-control'], 'no-store')
        },
      ),
  },
  {
    name: 'a second answer or an error after the first answer is dropped, and the first is sent, stored and replayed',
    needs: 'twice',
    run: (adapter, world) =>
      staged(adapter, world, { reply: () => ({ ...json(201, { n: 1 }), as: 'twice' }) }, async (stage) => {
        const first = await stage.post()
        assert.equal(first.status, 201)
        assert.deepEqual(first.json(), { n: 1 })
        assert.equal(first.headers['x-second'], undefined)
        assertReplay(first, await stage.post())
      }),
  },
  {
    name: 'a handler that answers without reading the body works, and its connection stays usable',
    run: (adapter, world) =>
      staged(adapter, world, {}, async (stage) => {
        const agent = new http.Agent({ keepAlive: true, maxSockets: 1 })
        const first = await stage.post({ agent, body: JSON.stringify({ long: 'x'.repeat(300_000) }) })
        assert.equal(first.status, 201)
        assertReplay(first, await stage.post({ agent, body: JSON.stringify({ long: 'x'.repeat(300_000) }) }))
        agent.destroy()
      }),
  },
  {
    name: 'a handler reads the body as if the guard had not read it',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        { reply: async ({ body }) => json(201, { sent: JSON.parse(await body()) }) },
        async (stage) => {
          const body = JSON.stringify({ text: 'ż'.repeat(50_000) })
          const first = await stage.post({ body })
          assert.deepEqual(first.json()['sent'], JSON.parse(body))
          assertReplay(first, await stage.post({ body }))
        },
      ),
  },
  {
    name: 'B03, T6: an answer above the limit is refused and undone; if it may pass, a repeat learns that it is not kept',
    run: (adapter, world) => {
      const reply = () => ({
        status: 200,
        headers: [['content-type', 'text/plain'] as const, ['location', '/orders/9'] as const],
        body: 'x'.repeat(5_000),
        as: 'stream' as const,
      })
      return staged(
        adapter,
        world,
        {
          routes: (stage) => [
            { path: '/refused', options: { responseBytesMax: 1_000 }, handler: stage.handler(reply) },
            {
              path: '/passed',
              options: { responseBytesMax: 1_000, unstorable: 'pass' },
              handler: stage.handler(reply),
            },
          ],
        },
        async (stage) => {
          const refused = await stage.post({ path: '/refused' })
          assertProblem(refused, 500, 'RESPONSE_NOT_STORABLE')
          assert.equal(await stage.written(), 0)
          const passed = await stage.post({ path: '/passed' })
          assert.equal(passed.status, 200)
          assert.equal(passed.body.byteLength, 5_000)
          assert.equal(await stage.written(), 1)
          const again = await stage.post({ path: '/passed' })
          const facts = { retryable: false, safeNewKey: false, state: 'completed' }
          assertProblem(again, 409, 'RESULT_UNAVAILABLE', facts)
          assert.equal(again.json()['resource'], '/orders/9')
          assert.equal(stage.started, 2)
        },
      )
    },
  },
  {
    name: 'B03: an event stream is stored whole unless the route lets it pass',
    run: (adapter, world) => {
      const reply = (): Reply => ({
        status: 200,
        headers: [['content-type', 'text/event-stream']],
        body: 'data: 1\n\ndata: 2\n\n',
        as: 'stream',
      })
      return staged(
        adapter,
        world,
        {
          routes: (stage) => [
            { path: '/stored', handler: stage.handler(reply) },
            { path: '/passed', options: { unstorable: 'pass' }, handler: stage.handler(reply) },
          ],
        },
        async (stage) => {
          for (const path of ['/stored', '/stored', '/passed'])
            assert.equal((await stage.post({ path })).text, 'data: 1\n\ndata: 2\n\n')
          assertProblem(await stage.post({ path: '/passed' }), 409, 'RESULT_UNAVAILABLE')
          assert.equal(await stage.written(), 2)
        },
      )
    },
  },
]
