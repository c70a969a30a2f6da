/** The output of an accepted job at its status URL, on every framework, and as the client follows it. */
import { describe, expect, onTestFinished, test, vi } from 'vitest'
import { createOperation } from '../../../src/client/index.ts'
import { JobOutput, type OnOutput } from '../../../src/client/job-output.ts'
import { createOnce, type LiveOp, OnceError } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import type { Adapter, Call, ScenarioOptions } from '../../support/http/adapter.ts'
import { ADAPTERS } from '../../support/http/everywhere.ts'
import { Latch } from '../../support/http/latch.ts'
import { down, Reading } from './stream-scene.ts'

const [NODE] = ADAPTERS as [Adapter]

async function accepting(adapter: Adapter, handler: (op: LiveOp<unknown>) => unknown, options: ScenarioOptions = {}) {
  const store = memory()
  const once = createOnce({ store, quiet: true })
  const kind = once.define('answer', { handler: (op, _payload: null) => handler(op) as string, failuresMax: 1 })
  const route = {
    path: '/answers',
    options: { statusPath: '/operations', ...options },
    async handler({ once: context }: Call<unknown>) {
      const job = await context.accept(kind, null)
      const headers = [['content-type', 'application/json'] as const, ['location', job.location] as const]
      return { status: 202, headers, body: JSON.stringify(job) }
    },
  }
  const served = await adapter.serve(once, [route], {
    authorizeReplay: options.authorizeReplay,
    onError: options.onError,
  })
  await once.work()
  onTestFinished(async () => void (await Promise.all([served.close(), once.stop({ stopTimeoutMs: 0 })])))
  const url = `http://127.0.0.1:${served.port}`
  const post = async () => {
    const headers = { 'x-tenant': 'acme', 'idempotency-key': 'answer-7f3a' }
    const { location } = (await (await fetch(`${url}/answers`, { method: 'POST', headers })).json()) as {
      location: string
    }
    return async (more: Record<string, string> = {}, query = '') =>
      new Reading(
        await fetch(url + location + query, { headers: { 'x-tenant': 'acme', accept: 'text/event-stream', ...more } }),
      )
  }
  return { store, once, url, post }
}

const RETRY = 'retry: 1000\n\n'
const idsOf = ({ text }: Reading) => [...text.matchAll(/^id: (.*)$/gm)].map(([, id = '']) => id)
const withoutIds = ({ text }: Reading) => text.replaceAll(/^id: \d+\n|"operation_ref":"[^"]*",/gm, '')

describe.for(ADAPTERS)('$name', (adapter) => {
  test('the status URL sends values as they come, resumes after an id, and refuses another tenant', async () => {
    const slow = new Latch()
    const { post } = await accepting(adapter, async (op) => {
      op.emit('one\n\nevent: end')
      await slow.wait()
      op.emit(2)
      return 'whole'
    })
    const get = await post()
    const live = await get()
    await live.has('one')
    expect((await get({ 'x-tenant': 'other' })).status).toBe(404)
    slow.open()
    expect([await live.ended, live.headers.get('content-type')]).toEqual([true, 'text/event-stream'])
    expect([live.status, live.headers.get('connection')]).toEqual([200, 'close'])
    const [retry, first, second, end] = withoutIds(live).split('\n\n')
    expect([retry, first, second]).toEqual([
      'retry: 250',
      'event: output\ndata: {"step":null,"value":"one\\n\\nevent: end"}',
      'event: output\ndata: {"step":null,"value":2}',
    ])
    expect(end).toMatch(
      /^id: end\nevent: end\ndata: \{"state":"completed","result":\{"status":200,.*"body":"whole"\}\}$/,
    )
    const resumed = await get({ 'last-event-id': idsOf(live)[0] as string })
    await resumed.ended
    expect(idsOf(resumed)).toEqual(idsOf(live).slice(1))
    const query = `?lang=de&lastEventId=${idsOf(live)[0]}`
    const byQuery = await get({}, query)
    await byQuery.ended
    expect(byQuery.text).toBe(resumed.text)
    expect((await get({ 'last-event-id': 'end' }, query)).status).toBe(204)
  })

  test('a hook that fails sends only retry to a caller that accepts events, and is reported', async () => {
    const [error, onError] = [new Error('the session store is down'), vi.fn<() => void>()]
    const { post } = await accepting(adapter, () => 'whole', { authorizeReplay: () => Promise.reject(error), onError })
    const failed = await (await post())()
    await failed.has('\n\n')
    expect([failed.status, failed.headers.get('content-type'), failed.text]).toEqual([200, 'text/event-stream', RETRY])
    expect(onError.mock.calls).toEqual([[error, { tenant: 'acme' }]])
  })
})

test('a caller who may not see the result gets no output', async () => {
  for (const decision of [false, 'receipt'] as const) {
    const { post } = await accepting(NODE, (op) => op.emit('secret'), { authorizeReplay: () => decision })
    expect((await (await post())()).status).toBe(403)
  }
})

test('a hook that throws a 4xx stops a caller that accepts events', async () => {
  const [koa] = ADAPTERS.filter(({ name }) => name === 'koa') as [Adapter]
  const authorizeReplay = () => Promise.reject(Object.assign(new Error('signed out'), { status: 401 }))
  const { post } = await accepting(koa, () => 'whole', { authorizeReplay })
  expect((await (await post())()).status).toBe(401)
})

test.for([new Error('the session store is down'), new OnceError('TOO_BUSY', 'No connection is free')])(
  'a failure in the middle of a stream sends only retry, and the next connection gets the end: %s',
  async (error) => {
    const slow = new Latch()
    const authorizeReplay = vi.fn<() => Promise<boolean>>().mockResolvedValue(true)
    const { post } = await accepting(NODE, (op) => (op.emit('one'), slow.wait()), { authorizeReplay })
    const get = await post()
    const live = await get()
    await live.has('one')
    authorizeReplay.mockRejectedValueOnce(error)
    slow.open()
    expect(await live.ended).toBe(true)
    expect(withoutIds(live).split('"one"}\n\n')[1]).toBe(RETRY)
    const resumed = await get({ 'last-event-id': idsOf(live)[0] as string })
    await resumed.ended
    expect(idsOf(resumed)).toEqual(['end'])
  },
)

test('a parked job ends the connection with its state, and without the id that stops an EventSource', async () => {
  const { post } = await accepting(NODE, () => Promise.reject(new Error('a bug')))
  const live = await (await post())()
  await live.ended
  expect(withoutIds(live)).toBe('retry: 250\n\nretry: 10000\nevent: status\ndata: {"state":"unknown"}\n\n')
})

test('a stop of the process ends the connection without a last event, so that the caller resumes', async () => {
  const slow = new Latch()
  const { once, post } = await accepting(NODE, (op) => (op.emit('one'), slow.wait()))
  const live = await (await post())()
  await live.has('one')
  await once.stop({ stopTimeoutMs: 0 })
  expect(await live.ended).toBe(true)
  expect(withoutIds(live)).toBe(`retry: 250\n\nevent: output\ndata: {"step":null,"value":"one"}\n\n${RETRY}`)
  slow.open()
})

test('the followers of a job share the reads of its record', async () => {
  const slow = new Latch()
  const { store, post } = await accepting(NODE, (op) => (op.emit('one'), slow.wait()))
  const get = await post()
  await slow.reached
  const lookups = vi.spyOn(store.operations, 'lookup')
  const followers = await Promise.all(Array.from({ length: 50 }, () => get()))
  slow.open()
  expect(new Set(await Promise.all(followers.map(({ ended }) => ended)))).toEqual(new Set([true]))
  expect(lookups.mock.calls.length).toBe(2)
})

test('the client follows a job across broken connections, and drops the values that are taken back', async () => {
  const [broken, slow] = [new Latch(), new Latch()]
  let calls = 0
  const { url } = await accepting(NODE, async (op) => {
    op.emit('started')
    const call = async () => {
      op.emit(`ä${++calls}`)
      await (calls === 1 ? broken : slow).wait()
      if (calls === 1) throw down()
      op.emit('b2')
    }
    await op.effect('model', { request: {}, delivery: 'at-least-once', call })
    return 'whole'
  })
  let connection = new AbortController()
  let values: readonly unknown[] = []
  const sending = createOperation({
    url: `${url}/answers`,
    attemptHeaders: () => ({ 'x-tenant': 'acme' }),
    backoff: { baseMs: 1 },
    fetch: (to, init) => fetch(to, { ...init, signal: (connection = new AbortController()).signal }),
    onOutput: (all) => (values = all),
  })()
  await eventually('the first call has emitted', () => values.includes('ä1'))
  connection.abort()
  broken.open()
  await eventually('the repeat has emitted', () => values.includes('ä2'))
  slow.open()
  const result = await sending
  expect(values).toEqual(['started', 'ä2', 'b2'])
  expect(result.state === 'completed' && (await result.response.json())).toBe('whole')
})

test('a backlog that arrives in many chunks is reported once', async () => {
  const events = [1, 2, 3].map((id) => `id: ${id}\nevent: output\ndata: {"step":null,"value":"ä${id}"}\n\n`)
  const chunks = [...Buffer.from(events.join(''))].map((byte) => Uint8Array.of(byte))
  const onOutput = vi.fn<OnOutput>()
  await new JobOutput(onOutput).read(ReadableStream.from(chunks))
  expect(onOutput.mock.calls).toEqual([[['ä1', 'ä2', 'ä3'], { isTruncated: false }]])
})

test('an error of onOutput rejects the call', async () => {
  const { url } = await accepting(NODE, (op) => op.emit(1))
  const onOutput = () => expect.unreachable('from the page')
  const send = createOperation({ url: `${url}/answers`, attemptHeaders: () => ({ 'x-tenant': 'acme' }), onOutput })
  await expect(send()).rejects.toThrow('from the page')
})
