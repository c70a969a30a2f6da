/** Keys from other places than `Idempotency-Key`, and HTML forms. */
import assert from 'node:assert/strict'
import { randomUUID } from 'node:crypto'
import { eventually } from '../../../support/eventually.ts'
import type { Reply } from '../../../support/http/adapter.ts'
import { type Answered, type Sent, send, sendRaw } from '../../../support/http/client.ts'
import { assertProblem, assertReplay, DAY_MS, type Scenario, staged } from './stage.ts'

type Entries = readonly (readonly [name: string, value: string, fileName?: string])[]

const FORM = { form: true }

function urlencoded(entries: Entries, headers: Sent['headers'] = {}): Sent {
  const body = new URLSearchParams(entries.map(([name, value]): [string, string] => [name, value])).toString()
  const type = { 'content-type': 'application/x-www-form-urlencoded', accept: 'text/html,*/*' }
  return { path: '/orders', body, headers: { ...type, ...headers } }
}

/** With a new boundary each time, as browsers send it. */
function multipart(entries: Entries): Sent {
  const boundary = `----${randomUUID()}`
  const parts = entries.map(([name, value, fileName]) => {
    const file = fileName === undefined ? '' : `; filename="${fileName}"\r\nContent-Type: text/plain`
    return `--${boundary}\r\nContent-Disposition: form-data; name="${name}"${file}\r\n\r\n${value}\r\n`
  })
  const headers = { 'content-type': `multipart/form-data; boundary=${boundary}`, accept: 'text/html,*/*' }
  return { path: '/orders', body: `${parts.join('')}--${boundary}--\r\n`, headers }
}

const entriesOf = ({ key }: { readonly key: string }, amount = '42'): Entries => [
  ['idempotency_key', key],
  ['amount', amount],
]

let receipts = 0
function redirect(): Reply {
  receipts += 1
  const cookies = [`flash=paid-${receipts}; Path=/`, 'cart=; Max-Age=0'].map((value) => ['set-cookie', value] as const)
  return { status: 303, headers: [['location', `/receipts/${receipts}`], ...cookies] }
}

/** The entries that a browser would send from a page of the guard. */
function hiddenEntries({ text }: Answered): Entries {
  const plain = (html = '') => html.replaceAll(/&#(\d+);/g, (_, code: string) => String.fromCharCode(Number(code)))
  const inputs = text.matchAll(/<input type="hidden" name="([^"]*)" value="([^"]*)">/g)
  return [...inputs].map(([, name, value]) => [plain(name), plain(value)])
}

function assertPage(answer: Answered, status: number, code: string): void {
  assert.equal(answer.status, status, answer.text)
  assert.match(String(answer.headers['content-type']), /^text\/html/)
  assert.equal(answer.headers['idempotency-refusal'], code)
  assert.equal(answer.headers['cache-control'], 'no-store')
}

export const formScenarios: readonly Scenario[] = [
  {
    name: 'R05: the key comes from the header that keyFrom names, and from no other',
    run: (adapter, world) =>
      staged(adapter, world, { options: { keyFrom: { header: 'X-Request-Token' } } }, async (stage) => {
        const headers = { 'x-request-token': stage.key }
        assertReplay(await stage.post({ headers }), await stage.post({ headers, key: randomUUID() }))
        const without = await stage.post()
        assertProblem(without, 400, 'IDEMPOTENCY_KEY_MISSING')
        assert.match(without.text, /Send the header x-request-token/)
        assert.equal(await stage.written(), 1)
      }),
  },
  {
    name: 'R05: the key comes from a member of a JSON body, which the handler can still read',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        {
          options: { keyFrom: { field: 'meta.id' } },
          reply: async ({ body }) => ({ status: 201, body: await body() }),
        },
        async (stage) => {
          const post = (id: unknown, amount = 1) => stage.post({ body: JSON.stringify({ amount, meta: { id } }) })
          const first = await post(stage.key)
          assert.deepEqual(first.json(), { amount: 1, meta: { id: stage.key } })
          assertReplay(first, await post(stage.key))
          assertProblem(await post(stage.key, 2), 422, 'IDEMPOTENCY_KEY_REUSED')
          for (const id of [undefined, null, '']) assertProblem(await post(id), 400, 'IDEMPOTENCY_KEY_MISSING')
          for (const id of [{}, ['a'], 1.5, '§1', 'k'.repeat(256)]) {
            assertProblem(await post(id), 400, 'IDEMPOTENCY_KEY_INVALID')
          }
          assert.equal(await stage.written(), 1)
        },
      ),
  },
  {
    name: 'with an optional field, a request without it runs, and one that is too large to look into does not',
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        {
          options: { keyFrom: { field: 'id' }, required: false, bodyBytesMax: 100 },
          reply: async ({ body }) => ({ status: 201, body: await body() }),
        },
        async (stage) => {
          for (const _ of [1, 2]) assert.equal((await stage.post({ body: '{"a":1}' })).text, '{"a":1}')
          assert.equal((await stage.post({ body: JSON.stringify({ id: stage.key, a: 'a'.repeat(100) }) })).status, 413)
          assert.equal(await stage.written(), 2)
        },
      ),
  },
  {
    name: 'R62: after a browser gives up the first click, the second gets its redirect and its cookies',
    run(adapter, world) {
      let release = () => {}
      const released = new Promise<void>((resolve) => {
        release = resolve
      })
      return staged(adapter, world, { options: FORM, reply: () => released.then(redirect) }, async (stage) => {
        const requests = () => world.once.admin.routeCounts().reduce((sum, counts) => sum + counts.requests, 0)
        const first = sendRaw(stage.port, urlencoded(entriesOf(stage)))
        await eventually('the handler runs', () => stage.started === 1)
        first.destroy()
        const before = requests()
        const clicked = send(stage.port, urlencoded(entriesOf(stage)))
        await eventually('the second click has arrived', () => requests() > before)
        release()
        const { status, headers } = await clicked
        assert.equal(status, 303)
        const receipt = headers.location?.replace('/receipts/', '')
        assert.deepEqual(headers['set-cookie'], [`flash=paid-${receipt}; Path=/`, 'cart=; Max-Age=0'])
        assert.equal(headers['idempotency-cookies'], undefined)
        assert.deepEqual([stage.started, await stage.written()], [1, 1])
      })
    },
  },
  {
    name: 'R62: a new CSRF token, in a field or in the query, is no change, and another tab with its own key is another order',
    run: (adapter, world) =>
      staged(adapter, world, { options: FORM, reply: redirect }, async (stage) => {
        const submit = (entries: Entries) =>
          send(stage.port, {
            ...urlencoded([...entries, ['_csrf', randomUUID()]]),
            path: `/orders?_csrf=${randomUUID()}`,
          })
        assertReplay(await submit(entriesOf(stage)), await submit(entriesOf(stage)))
        await submit([['idempotency_key', randomUUID()], ...entriesOf(stage).slice(1)])
        assert.equal(await stage.written(), 2)
      }),
  },
  {
    name: 'R62: an upload with another boundary is a repeat, and with other content of the file it is not',
    run: (adapter, world) =>
      staged(adapter, world, { options: FORM, reply: redirect }, async (stage) => {
        const submit = (content: string) =>
          send(stage.port, multipart([['scan', content, 'a.txt'], ['_csrf', randomUUID()], ...entriesOf(stage)]))
        assertReplay(await submit('one'), await submit('one'))
        const changed = await submit('two')
        assertPage(changed, 422, 'IDEMPOTENCY_KEY_REUSED')
        assert.match(
          changed.text,
          /enctype="multipart\/form-data".*Choose a.txt again: <input type="file" name="scan"/s,
        )
        assert.equal(await stage.written(), 1)
      }),
  },
  {
    name: 'I4: a restored form with new entries gets a page that holds them under a new key, and confirming it twice counts once',
    run: (adapter, world) =>
      staged(adapter, world, { options: FORM, reply: redirect }, async (stage) => {
        const first = await send(stage.port, urlencoded(entriesOf(stage)))
        const entries: Entries = [...entriesOf(stage, '99'), ['note', '"><b>\r\né'], ['tag', 'a'], ['tag', 'b']]
        const page = await send(stage.port, urlencoded(entries))
        assertPage(page, 422, 'IDEMPOTENCY_KEY_REUSED')
        assert.match(page.text, /This form was sent before/)
        assert.doesNotMatch(page.text, /<b>|receipts/)
        const again = hiddenEntries(page)
        assert.deepEqual(again.slice(1), entries.slice(1))
        assert.notEqual(again[0]?.[1], stage.key)
        const second = await send(stage.port, urlencoded(again))
        assert.notEqual(second.headers.location, first.headers.location)
        const pageAgain = await send(stage.port, urlencoded(entries))
        assertReplay(second, await send(stage.port, urlencoded(hiddenEntries(pageAgain))))
        assertReplay(first, await send(stage.port, urlencoded(entriesOf(stage))))
        assert.equal(await stage.written(), 2)
      }),
  },
  {
    name: 'R62: after a validation error the corrected form runs with the same key',
    run(adapter, world) {
      const replies: Reply[] = [{ status: 422, body: 'The amount is missing' }, redirect()]
      return staged(adapter, world, { options: FORM, reply: () => replies.shift() as Reply }, async (stage) => {
        assert.equal((await send(stage.port, urlencoded(entriesOf(stage, '')))).text, 'The amount is missing')
        assert.equal((await send(stage.port, urlencoded(entriesOf(stage)))).status, 303)
        assert.equal(await stage.written(), 1)
      })
    },
  },
  {
    name: 'a form without a key does not run, and only a form of this site gets a button to confirm it',
    run: (adapter, world) =>
      staged(adapter, world, { options: { form: true, bodyBytesMax: 200 }, reply: redirect }, async (stage) => {
        const submit = (headers: Sent['headers']) => send(stage.port, urlencoded([['amount', '42']], headers))
        for (const headers of [{ 'sec-fetch-site': 'cross-site' }, { origin: 'https://other.example' }]) {
          const foreign = await submit(headers)
          assertPage(foreign, 400, 'IDEMPOTENCY_KEY_MISSING')
          assert.doesNotMatch(foreign.text, /<form/)
        }
        assertProblem(await submit({ accept: 'application/json' }), 400, 'IDEMPOTENCY_KEY_MISSING')
        const twice = await send(stage.port, urlencoded([...entriesOf(stage), ...entriesOf(stage)]))
        assertPage(twice, 400, 'IDEMPOTENCY_KEY_INVALID')
        const large = await send(stage.port, urlencoded(entriesOf(stage, '9'.repeat(200))))
        assertPage(large, 413, 'IDEMPOTENCY_BODY_TOO_LARGE')
        assert.equal(stage.started, 0)
        const page = await submit({ origin: `http://127.0.0.1:${stage.port}` })
        assert.equal((await send(stage.port, urlencoded(hiddenEntries(page)))).status, 303)
      }),
  },
  {
    name: 'R53: after the replay window a repeated form is led to its resource',
    run: (adapter, world) =>
      staged(adapter, world, { options: FORM, reply: redirect }, async (stage) => {
        const first = await send(stage.port, urlencoded(entriesOf(stage)))
        await world.advance(2 * DAY_MS)
        const { status, headers } = await send(stage.port, urlencoded(entriesOf(stage)))
        assert.deepEqual([status, headers.location, headers['set-cookie']], [303, first.headers.location, undefined])
        assert.equal(await stage.written(), 1)
      }),
  },
  {
    name: "R62: a form of a route with mode: 'run' is repeated with its cookies, and its own page gets the new entries",
    run: (adapter, world) =>
      staged(
        adapter,
        world,
        {
          routes: (stage) => [
            {
              path: '/orders',
              options: { mode: 'run', form: { page: async ({ code, fields }) => `${code} ${fields.toString()}` } },
              handler: ({ once }) => once.op.transaction('pay', ({ tx }) => world.write(tx, stage.name)).then(redirect),
            },
          ],
        },
        async (stage) => {
          const submit = (amount?: string) => send(stage.port, urlencoded(entriesOf(stage, amount)))
          const [first, again] = [await submit(), await submit()]
          assertReplay(first, again)
          assert.deepEqual(again.headers['set-cookie'], first.headers['set-cookie'])
          assert.equal((await submit('99')).text, 'IDEMPOTENCY_KEY_REUSED amount=99')
          assert.equal(await stage.written(), 1)
        },
      ),
  },
]
