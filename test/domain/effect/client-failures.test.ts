/** Shapes of results and errors beyond those of ./real-clients.heavy.test.ts, and the warning about an unused key. */

import { once as emitted } from 'node:events'
import { createServer, type IncomingMessage, type RequestListener, request } from 'node:http'
import { connect, constants, createServer as http2Server } from 'node:http2'
import type { AddressInfo } from 'node:net'
import { text } from 'node:stream/consumers'
import { describe, expect, onTestFinished, test } from 'vitest'
import { Call } from '../../../src/domain/effect/call-end.ts'
import { isProviderOutage } from '../../../src/domain/effect/outage.ts'
import { resultJson } from '../../../src/domain/effect/result-json.ts'
import { returnedFailureOf } from '../../../src/domain/effect/returned-failure.ts'
import { effectSettings } from '../../../src/domain/effect/settings.ts'
import { classifyFailure } from '../../../src/domain/provider/index.ts'
import { type EffectOptions, providers } from '../../../src/index.ts'
import { OnceError } from '../../../src/shared/errors.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { Shop } from '../job/cancel/cancel.cases.ts'
import { answer } from './failure-setup.ts'

const errorWith = (members: object, message = 'failed') => Object.assign(new Error(message), members)
const refused = (members = {}) => errorWith({ code: 'ECONNREFUSED', syscall: 'connect', ...members })
const smtp = (responseCode: number, command: string) => ({ responseCode, response: `${responseCode} No`, command })

test.for<[string, string, unknown]>([
  ['a failed connect under a code of the wrapper', 'transient', errorWith({ code: 'E_SEND', inner: refused() })],
  ['a failed connect under an invented 503', 'transient', errorWith({ status: 503, cause: refused() })],
  [
    'an unreachable host under an invented 400',
    'transient',
    errorWith({ status: 400, details: 'connect EHOSTUNREACH' }, 'EHOSTUNREACH'),
  ],
  ['a bad certificate under an invented 400', 'transient', errorWith({ status: 400 }, 'CERT_HAS_EXPIRED')],
  ['a time-out under an invented 400', 'ambiguous', errorWith({ status: 400 }, 'ECONNABORTED')],
  ['a status in snake case', 'refused', { http_status_code: 400 }],
  ['a worded failure without a response', 'transient', errorWith({ meta: { statusCode: 0 } }, 'connect ECONNREFUSED')],
  ['a failed lookup of node:dns', 'transient', errorWith({ code: 'EDNS', syscall: 'queryA' })],
  ['a real 502 that quotes a failed connect', 'ambiguous', refused({ status: 502, cause: { code: 'ECONNREFUSED' } })],
  ['a real 502 that wraps a failed connect', 'ambiguous', errorWith({ response: { status: 502 }, cause: refused() })],
  ['a real 404 with a code like that of a lookup', 'refused', { status: 404, code: 'ENOTFOUND' }],
  ["a server's text about its own connection", 'ambiguous', new Error('connect ECONNREFUSED 127.0.0.1:5432')],
  [
    'an abort because the database is down',
    'ambiguous',
    errorWith({ cause: new OnceError('LEASE_LOST', 'lost', { cause: refused() }) }),
  ],
  ['a failed connect after a retry', 'ambiguous', refused({ config: { 'axios-retry': { retryCount: 1 } } })],
  ['a failed connect after a redirect', 'ambiguous', refused({ request: { _redirectCount: 1 } })],
  ['a 429 after a retry', 'ambiguous', { $metadata: { httpStatusCode: 429, attempts: 3 } }],
  ['a refusal after a retry', 'ambiguous', { $metadata: { httpStatusCode: 400, attempts: 2 } }],
  ['a refusal after a redirect', 'refused', { status: 422, request: { _redirectCount: 1 } }],
  ["AWS's throttling", 'transient', { name: 'Throttling', $metadata: { httpStatusCode: 400 } }],
  ["AWS's throttling without its SDK", 'transient', { status: 400, body: '{"__type":"a#ThrottlingException"}' }],
  ["AWS's paused account", 'transient', { name: 'SendingPausedException', $metadata: { httpStatusCode: 400 } }],
  ["AWS's invalid parameter", 'refused', { name: 'InvalidParameter', $metadata: { httpStatusCode: 400 } }],
  ["AWS's conflict", 'inProgress', { name: 'ConflictException', $metadata: { httpStatusCode: 409 } }],
  ["SMTP's 554 to the content", 'refused', smtp(554, 'DATA')],
  ["SMTP's 452 to the content", 'transient', smtp(452, 'DATA')],
  ["SMTP's 550 to the sender", 'transient', smtp(550, 'MAIL FROM')],
  ["SMTP's demand for a login", 'transient', smtp(530, 'RCPT TO')],
  [
    'a missing greeting of SMTP',
    'transient',
    errorWith({ code: 'ETIMEDOUT', command: 'CONN' }, 'Greeting never received'),
  ],
  ['a later time-out of SMTP', 'ambiguous', errorWith({ code: 'ETIMEDOUT', command: 'CONN' }, 'Timeout')],
])('%s is %s', ([, kind, thrown]) => {
  expect(classifyFailure(providers.generic, thrown).kind).toBe(kind)
})

test.for([
  ['550 5.4.5 Daily user sending limit exceeded.', 'transient'],
  ['550-5.7.26 This mail has been blocked\n550 5.7.26 See the rules', 'transient'],
  ['554 5.7.1 <ann@example.com>: Relay access denied', 'transient'],
  ['550 5.1.8 Access denied', 'transient'],
  ['550 5.1.0 <shop@example.com>: Sender address rejected: User unknown', 'transient'],
  ['554 5.2.0 STOREDRV.Submission.Exception:SubmissionQuotaExceededException', 'transient'],
  ['550 relay not permitted', 'transient'],
  ['550 SMTP authentication is required', 'transient'],
  ['550 5.1.1 <ann@example.com>: User unknown in relay recipient table', 'refused'],
  ['550 5.1.10 Recipient not found', 'refused'],
  ['552 5.2.2 Quota exceeded (mailbox for user is full)', 'refused'],
  ['550 <sender@relay.example.com> does not exist', 'refused'],
] as const)("SMTP's reply %j is %s", ([response, kind]) => {
  const error = { response, responseCode: Number.parseInt(response, 10), command: 'RCPT TO' }
  const failure = classifyFailure(providers.generic, error)
  expect([failure.kind, isProviderOutage({ failure, error })]).toEqual([kind, kind === 'transient'])
})

test.for<[string, boolean, unknown]>([
  ['a throttle after retries', true, { name: 'Throttling', $metadata: { httpStatusCode: 400, attempts: 3 } }],
  ['a failed connection without its cause', true, { statusCode: 0 }],
  ["SMTP's 421", true, smtp(421, 'CONN')],
  ['a wrong password of SMTP', true, smtp(535, 'AUTH PLAIN')],
  ['a wrong API key', false, { status: 401 }],
  ['a broken session of HTTP/2', true, errorWith({ code: 'ERR_HTTP2_SESSION_ERROR' })],
  ['a misuse of HTTP/2', false, errorWith({ code: 'ERR_HTTP2_INVALID_PSEUDOHEADER' })],
  ['a failed fetch with any code', true, errorWith({ cause: errorWith({ code: 'UND_ERR_NEW' }) }, 'fetch failed')],
  ['a broken body with any code', true, errorWith({ cause: errorWith({ code: 'UND_ERR_NEW' }) }, 'terminated')],
])('%s lets the job wait: %s', ([, isOutage, error]) => {
  expect(isProviderOutage({ failure: classifyFailure(providers.aws, error), error })).toBe(isOutage)
})

test.for<[string, unknown]>([
  ['an object of the provider with an error', { id: 'export-1', data: null, error: { status: 503 } }],
  ['a state with an error', { status: 'failed', error: { code: 'too_large' } }],
  ['partial data', { data: { id: 1 }, error: { code: 'partial' } }],
  ['an empty list', { data: [], error: { code: 'partial' } }],
  ['no data and no error', { data: null, error: null, status: 204 }],
  ['the log of a webhook', { status: 503, headers: {}, body: 'down', request: { url: '/hook' } }],
  ['a summary of a response', { ok: false, status: 503 }],
])('%s is a result', ([, result]) => {
  expect(returnedFailureOf(result)).toBeUndefined()
})

test.for<[string, string, unknown]>([
  ['an error', 'transient', refused()],
  ['data of nulls', 'ambiguous', { data: { user: null, session: null }, error: errorWith({ status: 0 }) }],
  ['a response without a body', 'transient', { response: new Response(null, { status: 429 }) }],
  ['a response with Headers', 'ambiguous', { status: 503, headers: new Headers(), body: {} }],
  ['a failure without a status', 'ambiguous', { data: null, error: { name: 'application_error' } }],
  ['a 500 that quotes a failed connect', 'ambiguous', { data: null, error: { statusCode: 500, code: 'ECONNREFUSED' } }],
  ['an error beside ok: false', 'transient', { ok: false, status: null, originalError: refused(), duration: 4 }],
  ['a 200 that is not JSON', 'ambiguous', { data: null, error: { message: 'OK' }, status: 200 }],
  ['a text', 'bare', { data: null, error: 'no such user' }],
  ['a check of the client', 'bare', { data: null, error: { statusCode: null, name: 'missing_required_field' } }],
  ['the body of a failed response', 'bare', { error: { type: 'api_error' } }],
])('%s is a returned failure: %s', ([, kind, result]) => {
  const failure = returnedFailureOf(result)
  expect(failure?.isBare ? 'bare' : failure && classifyFailure(providers.generic, failure.error).kind).toBe(kind)
})

test("a generated SDK's response is stored without its request, and a provider's data with it", () => {
  const log = { status: 200, headers: {}, request: { headers: { accept: '*/*' } } }
  const response = { statusCode: 200, headers: {}, result: { log } }
  const json = resultJson({ ...response, request: { headers: { authorization: 'Bearer dummy' } } })
  expect(JSON.parse(json ?? '')).toEqual(response)
})

async function ran(options: Partial<EffectOptions<null, unknown>>) {
  const shop = new Shop(memory())
  const effect = { request: null, delivery: 'keyed', call: () => 'sent', patienceMs: 0, ...options } as const
  await Promise.allSettled([shop.once.run(shop.job, (op) => op.effect('send', effect))])
  const end = (await shop.steps())[0]?.state
  return { end, codes: shop.warnings.map(({ code }) => code) }
}

test.for<[string, boolean, Partial<EffectOptions<null, unknown>>]>([
  ['succeeds', true, {}],
  ['loses its response', true, { call: () => answer(504) }],
  ['is turned away', false, { call: () => answer(401) }],
  ['reads the key', false, { call: (_, { idempotencyKey }) => idempotencyKey }],
  ['passes its context on', false, { call: (_, context) => Object.keys({ ...context }) }],
  ['has its own key', false, { key: 'order-7' }],
  ['is not keyed', false, { delivery: 'at-least-once' }],
])('a first call that %s is warned of its unused key: %s', async ([, isWarned, options]) => {
  expect((await ran(options)).codes.includes('effect-key-unused')).toBe(isWarned)
})

async function served(listener: RequestListener) {
  const server = createServer(listener)
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
  onTestFinished(() => server.close().closeAllConnections())
  return { server, url: `http://127.0.0.1:${(server.address() as AddressInfo).port}` }
}

test.for<[string, string, number, boolean]>([
  ['a redirect', 'unknown', 303, false],
  ['a 500 that the client retries', 'unknown', 500, true],
  ['a 429 that the client retries', 'intended', 429, true],
])('a refused connection of fetch after %s leaves the call %s', async ([, end, status, isRetried]) => {
  const { server, url } = await served((_, response) => {
    server.close()
    response.writeHead(status, { location: '/moved', connection: 'close' }).end()
  })
  const post = () => fetch(url, { method: 'POST' })
  expect((await ran({ delivery: 'at-most-once', call: () => (isRetried ? post().then(post) : post()) })).end).toBe(end)
})

test.for([
  ['at-most-once', 500, true],
  ['at-most-once', 429, false],
  ['keyed', 500, false],
] as const)(
  'a call that is %s, and whose client succeeds after a %i, is listed: %s',
  async ([delivery, first, isListed]) => {
    const statuses = [first, 200]
    const { url } = await served((_, response) => response.writeHead(statuses.shift() ?? 200).end('{}'))
    const post = async (key: string) =>
      await (await fetch(url, { method: 'POST', headers: { 'idempotency-key': key } })).json()
    const { end, codes } = await ran({
      delivery,
      call: (_, { idempotencyKey: key }) => post(key).then(() => post(key)),
    })
    expect([end, codes.includes('call-unaccounted')]).toEqual(['done', isListed])
  },
)

test('a refused connection after a request for a token is retried', async () => {
  const [tokens, api] = [await served((_, response) => response.end()), await served(() => {})]
  api.server.close()
  const call = () => fetch(tokens.url, { method: 'POST' }).then(() => fetch(api.url, { method: 'POST' }))
  expect((await ran({ delivery: 'at-most-once', call })).end).toBe('intended')
})

/** Each returns the whole body, whatever the status. */
const SENDERS = {
  fetch: async (url: string, method = 'POST') => await (await fetch(url, { method })).text(),
  'node:http': async (url: string, method = 'POST') => {
    const [response] = await emitted(request(url, { method }).end(), 'response')
    return await text(response as IncomingMessage)
  },
}

/** Answers with the statuses in turn. `cut` is a 200 whose body breaks off. */
async function answering(...answers: (number | 'cut')[]): Promise<string> {
  const { url } = await served((_, response) => {
    const status = answers.shift() ?? 200
    if (status !== 'cut') response.writeHead(status, { 'retry-after': '7' }).end('{}')
    else response.writeHead(200, { 'content-length': 9 }).write('{', () => response.destroy())
  })
  return url
}

const fail = () => Promise.reject(new Error('it failed'))

describe.for(Object.entries(SENDERS))('with %s', ([, send]) => {
  const endOf = async (call: () => unknown, options: Partial<EffectOptions<null, unknown>> = {}) =>
    (await ran({ delivery: 'at-most-once', call, ...options })).end

  test.for([
    [200, 'unknown'],
    [400, 'refused'],
    [401, 'intended'],
    [409, 'unknown'],
    [429, 'intended'],
    [500, 'unknown'],
  ] as const)('an error without a status after a %i leaves the call %s, thrown or returned', async ([status, end]) => {
    const url = await answering(status, status)
    const returned = () => ({ data: null, error: { message: 'no' } })
    expect([await endOf(() => send(url).then(fail)), await endOf(() => send(url).then(returned))]).toEqual([end, end])
  })

  test('an error without a status gets the Retry-After of its request', async () => {
    const url = await answering(429)
    const call = new Call(
      {} as never,
      effectSettings('send', { request: null, delivery: 'keyed', call: () => send(url).then(fail) }),
    )
    const end = await call.run(null, { idempotencyKey: 'k', attempt: 1, signal: new AbortController().signal })
    expect(end).toMatchObject({ failure: { status: 429, retryAfterMs: 7_000 } })
  })

  test.for<[string, Partial<EffectOptions<null, unknown>>]>([
    ['moves money', { facts: { amount: 900, currency: 'EUR', direction: 'in' } }],
    ['has a profile with rules', { provider: 'stripeV1' }],
  ])('a call that %s does not take the status of its request', async ([, options]) => {
    const url = await answering(400)
    expect(await endOf(() => send(url).then(fail), options)).toBe('unknown')
  })

  test('a call does not take the status of its request at its time limit', async () => {
    const url = await answering(429)
    expect(await endOf(() => send(url).then(() => new Promise(() => {})), { timeoutMs: 300 })).toBe('unknown')
  })

  test.for(Object.entries(SENDERS))(
    'an earlier request with %s hides the status, unless it is safe',
    async ([, first]) => {
      const [other, url] = [await answering(), await answering(400, 400)]
      const after = (method: string) => endOf(() => first(other, method).then(() => send(url).then(fail)))
      expect([await after('POST'), await after('GET')]).toEqual(['unknown', 'refused'])
    },
  )

  test.for([
    ['cut', true],
    [200, false],
  ] as const)('a success after %s is listed: %s', async ([first, isListed]) => {
    const url = await answering(first)
    const { end, codes } = await ran({
      delivery: 'at-most-once',
      call: () =>
        send(url)
          .catch(String)
          .then(() => send(url)),
    })
    expect([end, codes.includes('call-unaccounted')]).toEqual(['done', isListed])
  })

  test('a 429 after a 200 that broke off leaves the call in doubt', async () => {
    const url = await answering('cut', 429)
    expect(await endOf(() => send(url).catch(() => send(url).then(() => answer(429))))).toBe('unknown')
  })

  test('a refused connection that the client retries leaves no doubt', async () => {
    const { server, url } = await served(() => {})
    server.close()
    expect(await endOf(() => send(url).catch(() => send(url)))).toBe('intended')
  })
})

test("a client's own check, which it returns without a request, is a refusal", async () => {
  const call = () => ({ data: null, error: { statusCode: null, name: 'missing_required_field' } })
  expect((await ran({ delivery: 'at-most-once', call })).end).toBe('refused')
})

test.for([
  ['NGHTTP2_REFUSED_STREAM', 'transient'],
  ['NGHTTP2_INTERNAL_ERROR', 'ambiguous'],
] as const)('a stream of HTTP/2 that ends with %s is %s, and an outage', async ([code, kind]) => {
  const server = http2Server().on('stream', (stream) => stream.on('error', () => {}).close(constants[code]))
  await emitted(server.listen(0, '127.0.0.1'), 'listening')
  const session = connect(`http://127.0.0.1:${(server.address() as AddressInfo).port}`)
  onTestFinished(() => session.close(() => server.close()))
  const [error] = await emitted(session.request({ ':method': 'POST' }).end(), 'error')
  const failure = classifyFailure(providers.generic, error)
  expect([failure.kind, isProviderOutage({ failure, error })]).toEqual([kind, true])
})
