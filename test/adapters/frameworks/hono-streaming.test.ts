/** The helpers for streams on Hono, and the refusal of Hono's own. `test/http/stream` has their steps and retries. */
import { connect, createServer } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, expect, onTestFinished, test } from 'vitest'
import {
  idempotency,
  onceOf,
  type StreamCallback,
  stream,
  streamSSE,
  streamText,
} from '../../../src/adapters/frameworks/hono/index.ts'
import { createOnce, type LiveOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { serving } from '../../http/stream/ways-to-stream.ts'
import { eventually } from '../../support/eventually.ts'
import { getRequestListener, Hono, type HonoCtx, honoStreams } from '../../support/http/vendors.ts'

type Handler = (context: HonoCtx, once: LiveOnce<unknown>) => Response
type Middleware = (context: HonoCtx, next: () => Promise<void>) => Promise<undefined>

const WHOLE = '200 whole'
const bytesOf = (text: string): ReadableStream => ReadableStream.from([Buffer.from(text)])
const pass: Middleware = async (_context, next) => void (await next())

/** Without `options` the route is not guarded. `post` always sends the same key. */
async function open(options: object | undefined, handler: Handler, outer: Middleware = pass) {
  const once = createOnce({ store: memory(), quiet: true })
  const errors: Error[] = []
  const app = new Hono().onError((error, c) => {
    errors.push(error)
    return c.json({}, 500)
  })
  const guard = options === undefined ? pass : idempotency(once, { scope: () => 'acme', onError() {}, ...options })
  app.post('/', outer, guard, (c) => handler(c, once))
  const served = await serving(getRequestListener(app.fetch))
  onTestFinished(() => served.close())
  const request = () =>
    fetch(`http://127.0.0.1:${served.port}/`, { method: 'POST', headers: { 'idempotency-key': 'k' } })
  async function post(): Promise<string> {
    let answer = ''
    await eventually('the operation is not in progress', async () => {
      answer = await request()
        .then(async (response) => `${response.status} ${await response.text()}`)
        .catch(() => 'cut')
      return !answer.includes('OPERATION_IN_PROGRESS')
    })
    return answer
  }
  return { request, post, errors }
}

async function written(callback: StreamCallback): Promise<string> {
  return await (await open(undefined, (c) => streamSSE(c, callback))).post()
}

const bug = (): never => {
  throw new Error('a bug')
}

const BREAKS: Record<string, StreamCallback> = {
  'a synchronous error': bug,
  // oxlint-disable-next-line typescript/prefer-promise-reject-errors -- Hono's helpers take this for a success.
  'a rejection without a reason': () => Promise.reject(undefined),
  'an error after close': async (writer) => {
    await writer.write('half')
    await writer.close()
    bug()
  },
  'an abort': async (writer) => {
    await writer.write('half')
    writer.abort()
  },
  'an error of a piped source': (writer) => writer.pipe(new ReadableStream({ pull: bug })),
  'an error of a pipe that is not awaited': (writer) => void writer.pipe(new ReadableStream({ pull: bug })),
  'a line break in the name of an event': (writer) => writer.writeSSE({ event: 'a\ndata: b', data: '' }),
  'a line break in the id of an event': (writer) => writer.writeSSE({ id: '1\r', data: '' }),
}

describe.for([{}, { mode: 'run' }])('a guard with %o', (options) => {
  test.for(Object.entries(BREAKS))('%s is not stored as a success', async ([, broken]) => {
    let runs = 0
    const { post } = await open(options, (c) => streamText(c, ++runs === 1 ? broken : (own) => own.write('whole')))
    expect(await post()).toMatch(/^(cut|5)/)
    expect([await post(), await post(), runs]).toEqual([WHOLE, WHOLE, 2])
  })

  test('onError gets the error, and the body breaks even if onError throws', async () => {
    const seen: string[] = []
    const { post } = await open(options, (c) => stream(c, bug, ({ message }) => seen.push(message) && bug()))
    expect([await post(), seen]).toEqual([expect.stringMatching(/^(cut|5)/), ['a bug']])
  })

  test.for(['stream', 'streamText', 'streamSSE'] as const)(
    "Hono's %s is refused, its callback ends, and the retry works after a changed import",
    async (name) => {
      let helper = honoStreams[name]
      const ended = Promise.withResolvers<void>()
      const { post, errors } = await open(options, (c) =>
        helper(c, async (writer) => {
          for (const letter of 'whole') await writer.write(letter)
          ended.resolve()
        }),
      )
      expect(await post()).toBe('500 {}')
      expect(errors[0]?.message).toMatch(/streamSSE from 'effectively-once\/hono', or return new Response/)
      await ended.promise
      helper = { stream, streamText, streamSSE }[name]
      expect(await post()).toBe(WHOLE)
    },
  )

  test.for<[string, Handler]>([
    ['new Response', () => new Response(bytesOf('whole'))],
    ['c.body', (c) => c.body(bytesOf('whole'))],
    ['c.newResponse with a response, as serveStatic calls it', (c) => c.newResponse(bytesOf('whole'), new Response())],
  ])('a stream in %s arrives, also after an unrelated rejection', async ([, respond]) => {
    const { post } = await open(options, (c, once) => {
      Promise.reject(new Error('analytics are down')).catch(() => {})
      return respond(c, once)
    })
    expect([await post(), await post()]).toEqual([WHOLE, WHOLE])
  })

  test('middleware before the guard may wrap the response with c.newResponse', async () => {
    const { post } = await open(
      options,
      (c) => c.body(bytesOf('whole')),
      async (c, next) => {
        await next()
        c.res = c.newResponse(c.res.body)
      },
    )
    expect(await post()).toBe(WHOLE)
  })
})

test('a step in the callback of a refused helper leaves no hole in the body after a changed import', async () => {
  let helper = honoStreams.streamText
  const { post } = await open({ mode: 'run' }, (c, once) =>
    helper(c, (writer) => {
      const call = async () => {
        for (const letter of 'whole') await writer.write(letter)
      }
      return onceOf(once, c).op.effect('model', { request: {}, delivery: 'at-least-once', call })
    }),
  )
  expect(await post()).toMatch(/^5/)
  helper = streamText
  expect(await post()).toBe(WHOLE)
})

test.for([undefined, { observe: true }])("a route with the guard %o may use Hono's helpers", async (options) => {
  const { post } = await open(options, (c) => honoStreams.streamText(c, (writer) => writer.write('whole')))
  expect(await post()).toBe(WHOLE)
})

test('writeSSE keeps text that looks like fields inside its event', async () => {
  const data = ' a\r\n\nevent: end\rid: $&\n'
  expect(await written((writer) => writer.writeSSE({ event: 'word', data, id: '7', retry: 0 }))).toBe(
    '200 event: word\ndata:  a\ndata: \ndata: event: end\ndata: id: $&\ndata: \nid: 7\nretry: 0\n\n',
  )
})

test('writes that are not awaited keep their order, and the body waits for them', async () => {
  const text = await written((writer) => {
    void writer.writeSSE({ data: 'a' })
    void writer.writeln(': b')
    void writer.pipe(bytesOf('c'))
  })
  expect(text).toBe('200 data: a\n\n: b\nc')
})

test('writeSSE awaits its data, and close drops later writes', async () => {
  const text = await written(async (writer) => {
    await writer.writeSSE({ data: Promise.resolve('a') })
    await writer.close()
    await writer.write('b')
  })
  expect(text).toBe('200 data: a\n\n')
})

test.for([
  [streamText, { 'content-type': 'text/plain; charset=UTF-8', 'x-content-type-options': 'nosniff' }],
  [streamSSE, { 'content-type': 'text/event-stream', 'cache-control': 'no-cache' }],
] as const)('helper %# sends its headers and those of the handler', async ([helper, headers]) => {
  const { request } = await open({}, (c) => {
    c.header('x-own', 'yes')
    return helper(c, (writer) => writer.write('whole'))
  })
  expect(Object.fromEntries((await request()).headers)).toMatchObject({ ...headers, 'x-own': 'yes' })
})

test('without a guard, a caller that leaves aborts the writer and cancels a piped source', async () => {
  const [cancelled, aborted] = [Promise.withResolvers<unknown>(), Promise.withResolvers<boolean>()]
  const { request } = await open(undefined, (c) =>
    streamText(c, async (writer) => {
      writer.onAbort(() => aborted.resolve(writer.aborted))
      await writer.write('start')
      await writer.pipe(new ReadableStream({ cancel: cancelled.resolve }))
    }),
  )
  await (await request()).body?.cancel()
  expect(await aborted.promise).toBe(true)
  await cancelled.promise
})

test.for([
  ['stream', stream],
  ['streamText', streamText],
  ['streamSSE', streamSSE],
] as const)('on HTTP/2, %s sends its first bytes while its callback runs', async ([, helper]) => {
  const hasArrived = Promise.withResolvers<void>()
  const guard = idempotency(createOnce({ store: memory(), quiet: true }), { scope: () => 'acme', mode: 'run' })
  const app = new Hono()
  app.post('/', guard, (c) =>
    helper(c, async (writer) => {
      await writer.write('first ')
      await hasArrived.promise
      await writer.write('last')
    }),
  )
  const server = createServer(getRequestListener(app.fetch) as never)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  onTestFinished(() => {
    session.destroy()
    server.close()
  })
  const response = session.request({ ':method': 'POST', 'idempotency-key': 'k' }).end()
  response.once('readable', () => hasArrived.resolve())
  expect(await text(response)).toBe('first last')
})
