/**
 * Write arguments: reads and checks the arguments of a `ServerResponse`'s methods as Node.js does.
 *
 * Node would find these mistakes when the answer is sent, and that is after the commit: too late to undo anything.
 *
 * @module
 */

import type { ServerResponse } from 'node:http'
import { http } from '../../patches/http/http-module.ts'
import type { Trailers } from '../../patches/http/response-overlay.ts'
import { hasBody, reasonPhraseOf, setReasonPhrase } from './whole-response.ts'

export type Callback = (error?: Error | null) => void

/** The characters that Node.js allows in a reason phrase. It checks them only when it sends the head. */
const REASON = /^[\t\x20-\x7e\x80-\xff]*$/

/** `writeHead` takes (status, message?, headers?). Sets them on the response. */
export function applyHeadArguments(response: ServerResponse, [status, ...rest]: readonly unknown[]): void {
  // Error handlers start from the status that is set.
  response.statusCode = 500
  response.statusCode = finalStatus(status)
  const [message, headers] = typeof rest[0] === 'string' ? rest : [undefined, rest[1] ?? rest[0]]
  if (typeof message === 'string') setReasonPhrase(response, message)
  const reason = reasonPhraseOf(response)
  if (reason !== undefined && !REASON.test(reason)) {
    setReasonPhrase(response, '')
    throw coded(new TypeError('Invalid character in statusMessage'), 'ERR_INVALID_CHAR')
  }
  addHeaders(response, headers)
  if (response.hasHeader('trailer') && response.hasHeader('content-length')) {
    throw coded(new Error('Trailers are invalid with this transfer encoding'), 'ERR_HTTP_TRAILER_INVALID')
  }
}

/** `write` and `end` take (chunk?, encoding?, callback?). */
export function bodyArguments(args: readonly unknown[]): {
  readonly chunk: Buffer | undefined
  readonly callback: Callback | undefined
} {
  const callback = args.find((arg) => typeof arg === 'function') as Callback | undefined
  const [chunk, encoding] = args
  if (chunk === undefined || chunk === null || typeof chunk === 'function') return { chunk: undefined, callback }
  if (typeof chunk === 'string') {
    return { chunk: Buffer.from(chunk, typeof encoding === 'string' ? (encoding as BufferEncoding) : 'utf8'), callback }
  }
  if (!(chunk instanceof Uint8Array)) throw invalidChunkError(chunk)
  // A copy: the writer may use its buffer again once `write` has returned.
  return { chunk: Buffer.from(chunk), callback }
}

/** Has the same code as the error of Node.js. */
export function invalidChunkError(chunk: unknown): Error {
  const error = new TypeError('the body of a response takes a string, a Buffer or a Uint8Array')
  return coded(error, chunk === null ? 'ERR_STREAM_NULL_VALUES' : 'ERR_INVALID_ARG_TYPE')
}

export function checkTrailers(trailers: Trailers): void {
  const pairs: readonly (readonly [string, unknown])[] = Array.isArray(trailers) ? trailers : Object.entries(trailers)
  for (const [name, value] of pairs) {
    http.validateHeaderName(name)
    http.validateHeaderValue(name, String(value))
  }
}

/** With `strictContentLength`, Node.js refuses a body whose length differs from Content-Length. */
export function checkLength(response: ServerResponse, bytes: number, at: 'write' | 'end'): void {
  if (!response.strictContentLength || !hasBody(response.statusCode)) return
  if (!response.hasHeader('content-length') || response.hasHeader('transfer-encoding')) return
  const declared = Number(response.getHeader('content-length'))
  if (at === 'end' ? bytes === declared : bytes <= declared) return
  const error = new Error(
    `Response body's content-length of ${bytes} byte(s) does not match the content-length of ${declared}`,
  )
  throw coded(error, 'ERR_HTTP_CONTENT_LENGTH_MISMATCH')
}

/** The error of Node.js for a head that is changed after it was written. */
export function headersSentError(change: string): Error {
  return coded(new Error(`Cannot ${change} headers after they are sent to the client`), 'ERR_HTTP_HEADERS_SENT')
}

/** As node reads it, which takes `'404'` too. An interim status never ends an answer. */
function finalStatus(status: unknown): number {
  const code = Math.trunc(Number(status))
  if (code >= 200 && code <= 999) return code
  throw coded(new RangeError(`an answer cannot have the status ${String(status)}`), 'ERR_HTTP_INVALID_STATUS_CODE')
}

/** Headers as `writeHead` takes them: an object, a flat list, or a list of pairs. */
function addHeaders(response: ServerResponse, headers: unknown): void {
  if (typeof headers !== 'object' || headers === null) return
  if (!Array.isArray(headers)) {
    for (const [name, value] of Object.entries(headers)) {
      if (value !== undefined) response.setHeader(name, value as string)
    }
    return
  }
  const list: unknown[] = headers
  const pairs = Array.isArray(list[0])
    ? (list as [string, string][])
    : Array.from(
        { length: Math.floor(list.length / 2) },
        (_, at) => [list[2 * at], list[2 * at + 1]] as [string, string],
      )
  const seen = new Set<string>()
  for (const [name, value] of pairs) {
    if (seen.has(name.toLowerCase())) response.appendHeader(name, value)
    else response.setHeader(name, value)
    seen.add(name.toLowerCase())
  }
}

function coded(error: Error, code: string): Error {
  return Object.assign(error, { code })
}
