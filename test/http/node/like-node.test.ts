/** A handler's calls on its response have the same effect, guarded or not. A bare response of Node.js is the reference. */
import { randomUUID } from 'node:crypto'
import http, { type IncomingMessage, type ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { expect, test } from 'vitest'
import { idempotency } from '../../../src/adapters/frameworks/node/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/testing/index.ts'
import { listen } from '../../support/http/adapters/node.ts'

/** For each call, the code of its error or `ok`. */
type Codes = Record<string, string>
type Script = (response: ServerResponse, act: (name: string, does: () => unknown) => void) => void

interface Seen {
  readonly codes: Codes
  readonly status: number | undefined
  readonly message: string | undefined
  readonly headers: readonly string[]
  readonly trailers: NodeJS.Dict<string>
  readonly body: string
}

/** Runs a script on a response, and returns the observations of its handler and its caller. */
async function seen(script: Script, guard: (handler: http.RequestListener) => http.RequestListener): Promise<Seen> {
  const codes: Codes = {}
  const handler = (_request: IncomingMessage, response: ServerResponse) =>
    script(response, (name, does) => {
      try {
        does()
        codes[name] = 'ok'
      } catch (error) {
        codes[name] = (error as NodeJS.ErrnoException).code ?? String(error)
      }
    })
  const served = await listen(http.createServer(guard(handler)))
  try {
    return await new Promise((resolve, reject) => {
      const headers = { 'idempotency-key': randomUUID() }
      const request = http.request({ port: served.port, method: 'POST', agent: false, headers }, (response) => {
        let body = ''
        response.on('data', (chunk) => {
          body += String(chunk)
        })
        response.on('end', () => {
          const { statusCode: status, statusMessage: message, rawHeaders, trailers } = response
          const lines = rawHeaders.flatMap((name, at) => (at % 2 === 0 ? [`${name}: ${rawHeaders[at + 1]}`] : []))
          // Leaves out the headers that frame the body, and the guard's own headers.
          const own = lines.filter(
            (line) =>
              !/^(date|connection|keep-alive|content-length|transfer-encoding|idempotency-recorded|idempotency-retention):/i.test(
                line,
              ),
          )
          resolve({ codes, status, message, headers: own.toSorted(), trailers, body })
        })
      })
      request.on('error', reject)
      request.end()
    })
  } finally {
    await served.close()
  }
}

const once = createOnce({ store: memory() })
const options = { scope: () => 'acme', operation: 'POST /', unstorable: 'pass', onError: () => {} } as const
const guarded = (handler: http.RequestListener) => idempotency(once, options, handler)

test.each<[string, Script]>([
  [
    'headers that change after the head',
    (response, act) => {
      response.setHeader('x-first', '1')
      act('writeHead', () => response.writeHead(201, { 'x-second': '2' }))
      act('setHeader', () => response.setHeader('x-late', '1'))
      act('appendHeader', () => response.appendHeader('x-late', '1'))
      act('removeHeader', () => response.removeHeader('x-first'))
      act('setHeaders', () => response.setHeaders(new Map([['x-late', '1']])))
      act('another head', () => response.writeHead(202, { 'x-late': '1' }))
      act('flushHeaders', () => response.flushHeaders())
      response.end('body')
    },
  ],
  [
    'headers that change after a part of the body',
    (response, act) => {
      response.statusCode = 202
      response.write('one ')
      act('setHeader', () => response.setHeader('x-late', '1'))
      response.statusCode = 500
      response.statusMessage = 'Too Late'
      response.end('two')
    },
  ],
  [
    'a head that cannot be sent',
    (response, act) => {
      act('status', () => response.writeHead(42))
      act('no status', () => response.writeHead(Number.NaN))
      act('name', () => response.writeHead(200, { 'a b': 'c' }))
      act('value', () => response.writeHead(200, { a: 'c\nd' }))
      act('header', () => response.setHeader('a', 'c\nd'))
      response.writeHead(200).end('after all')
    },
  ],
  [
    'a length that is checked and does not fit',
    (response, act) => {
      response.strictContentLength = true
      response.writeHead(200, { 'content-length': 4 })
      act('too short', () => response.end('one'))
      act('too long', () => response.write('three'))
      response.end('four')
    },
  ],
  [
    'a reason that cannot be sent',
    (response, act) => {
      act('message', () => response.writeHead(200, 'a\nb'))
      response.statusMessage = 'Fine'
      response.end()
    },
  ],
  [
    'a body that is none',
    (response, act) => {
      act('null', () => response.write(null))
      act('undefined', () => response.write(undefined))
      act('number', () => response.write(5))
      act('object', () => response.end({} as never))
      act('nothing at the end', () => response.end(undefined))
    },
  ],
  ['a body where there is none: 204', (response) => void response.writeHead(204).end('not sent')],
  ['a body where there is none: 304', (response) => void response.writeHead(304, { etag: '"1"' }).end('not sent')],
  ['a reason of its own', (response) => void response.writeHead(200, 'Quite Fine', { 'x-a': '1' }).end('a')],
  ['a flat list of headers', (response) => void response.writeHead(200, ['x-a', '1', 'x-b', '2', 'x-a', '3']).end('a')],
  ['headers as the third argument', (response) => void response.writeHead(200, undefined, { 'x-a': '1' }).end('a')],
  ['encodings', (response) => void (response.write('68', 'hex'), response.end('aQ==', 'base64'))],
  ['a stream', (response) => void Readable.from(['a', 'b', 'c']).pipe(response)],
  [
    'trailers',
    (response, act) => {
      response.writeHead(200, { trailer: 'x-sum' })
      response.write('a')
      act('name', () => response.addTrailers({ 'a b': 'c' }))
      act('value', () => response.addTrailers({ a: 'c\nd' }))
      act('fine', () => response.addTrailers({ 'x-sum': '7' }))
      response.end('b')
    },
  ],
  [
    'trailers of a body with a length',
    (response, act) => {
      act('head', () => response.writeHead(200, { trailer: 'x-sum', 'content-length': '1' }))
      response.removeHeader('trailer')
      response.end('b')
    },
  ],
  [
    'its state members',
    (response, act) => {
      const state = () => {
        throw Object.assign(new Error(), { code: `${response.headersSent} ${response.writableEnded}` })
      }
      act('at first', state)
      response.write('a')
      act('with a head', state)
      response.end('b')
      act('at the end', state)
    },
  ],
])('a guarded response accepts and refuses the same calls as a bare one: %s', async (_name, script) => {
  expect(await seen(script, guarded)).toEqual(await seen(script, (handler) => handler))
})
