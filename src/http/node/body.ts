/**
 * Body: the bytes of a request, read before anything parses them, and put back so that parsers find them as they came.
 *
 * If a parser ran first, its result is used: `rawBody` (bytes), a Buffer or string in `body`, or else the parsed value,
 * which is compared by its canonical form.
 *
 * @module
 */

import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { finished } from 'node:stream/promises'
import { isJson, parseMediaType } from '../../fingerprint/media-type.ts'
import { arrivesUnread, hasArrived } from '../../patches/http/internals.ts'
import {
  canCopyArrivingBody,
  copyArrivingBody,
  keepUntilRead,
  showSocketAsReadable,
} from '../../patches/http/request-overlay.ts'
import { RELEASE } from '../../shared/process-wide.ts'
import type { ReadBody, RequestBody } from '../exchange.ts'
import { SetupError } from '../reports/setup-error.ts'
import { addChunk } from '../request/body-chunks.ts'
import { NO_BODY } from '../response/response.ts'

/** The members that body parsers set on a request. */
export interface ParsedRequest {
  readonly body?: unknown
  readonly rawBody?: unknown
}

/** The member of a request that holds its body after the guard has read it. */
const BODY = Symbol.for(`${RELEASE} body`)

interface Read extends IncomingMessage {
  [BODY]?: RequestBody
}

/** The body, if it was read for a guard before. */
export function knownBody(request: IncomingMessage): RequestBody | undefined {
  return (request as Read)[BODY]
}

/**
 * The body. `gone`: the caller hung up before its end. Bounded by `bytesMax`; the time is bounded by the server.
 *
 * @throws {SetupError} Earlier middleware has read the body and not kept it.
 */
export async function readBody(
  request: IncomingMessage,
  bytesMax: number,
  parsed: ParsedRequest = request as ParsedRequest,
): Promise<ReadBody> {
  const known = knownBody(request)
  if (known !== undefined) return known
  if (hasNoBody(request)) return { bytes: NO_BODY, contentDecoded: false }
  if (Number(request.headers['content-length'] ?? 0) > bytesMax) return 'too-large'
  // A listener of earlier middleware is still collecting the body, so `rawBody` has only its beginning.
  if (request.readableDidRead && request.readableFlowing === true && !request.readableEnded) {
    await finished(request, { writable: false }).catch(ignore)
    if (!request.readableEnded) return 'gone'
  }
  if (request.readableDidRead || request.readableEnded) return keptBody(parsed, request, bytesMax)
  const bytes = await readAndPutBack(request, bytesMax)
  if (!Buffer.isBuffer(bytes)) return bytes
  showSocketAsReadable(request)
  return remember(request, bytes)
}

/**
 * As `readBody`, and cheaper for a small body, if `proceed` starts the framework's parser.
 *
 * @param proceed - Gets undefined if the body cannot be read; the guard asks again and reports that. May not be called if the
 *   caller hangs up.
 */
export function readBeforeParser(
  request: IncomingMessage,
  bytesMax: number,
  proceed: (body: ReadBody | undefined) => void,
): void {
  const read = () => void readBody(request, bytesMax).then(proceed, () => proceed(undefined))
  const copied = (bytes: Buffer | undefined) => {
    if (bytes === undefined || request.destroyed) return read()
    keepUntilRead(request)
    proceed(remember(request, bytes))
    // A parser that has begun does not look at the socket any more.
    if (request.readableFlowing !== true) showSocketAsReadable(request)
  }
  const length = Number(request.headers['content-length'])
  if (length <= bytesMax && canCopyArrivingBody(request, length)) void copyArrivingBody(request, length).then(copied)
  else read()
}

function remember(request: Read, bytes: Uint8Array): RequestBody {
  request[BODY] = { bytes, contentDecoded: false }
  return request[BODY]
}

/** As `readBody`, for a request that reaches its handler even if its body is too large. */
export async function peekBody(
  request: IncomingMessage,
  response: ServerResponse,
  bytesMax: number,
  parsed: ParsedRequest,
): Promise<ReadBody> {
  if (!request.readableDidRead && request.listenerCount('data') > 0 && !request.readableEnded && !hasNoBody(request)) {
    // That listener would get the bytes twice: now, and after they were put back.
    throw new SetupError('another middleware is reading the body of the request; put idempotency first')
  }
  // Node discards an unread body only if reading has never begun. The rest would block the connection's next request.
  response.once('finish', () => {
    if (request.readableFlowing === null) request.resume()
  })
  return await readBody(request, bytesMax, parsed)
}

/**
 * Reads a stream with which an earlier hook has replaced the request, for instance to inflate it. Remembers the bytes for
 * `readBody`, and returns them as a new stream.
 */
export async function readReplacedBody(
  request: IncomingMessage,
  payload: AsyncIterable<Uint8Array | string>,
  bytesMax: number,
): Promise<Readable | 'too-large'> {
  const chunks: Uint8Array[] = []
  let size = 0
  for await (const chunk of payload) {
    const bytes = Buffer.from(chunk as Uint8Array)
    size += bytes.byteLength
    if (size > bytesMax) return 'too-large'
    addChunk(chunks, bytes)
  }
  const bytes = Buffer.concat(chunks)
  ;(request as Read)[BODY] = { bytes, contentDecoded: true }
  return Readable.from(bytes.byteLength === 0 ? [] : [bytes])
}

/** Only HTTP/1 has to announce a body. The raw headers count too, because middleware may change `headers`. */
function hasNoBody(request: IncomingMessage): boolean {
  const { headers, httpVersionMajor } = request
  if (httpVersionMajor > 1 || headers['transfer-encoding'] !== undefined) return false
  const length = headers['content-length']
  // Serverless wrappers set a number.
  if (length !== undefined && Number(length) !== 0) return false
  // An injected stream has a type and no length.
  if (length === undefined && headers['content-type'] !== undefined && !arrivesUnread(request))
    return request.readableEnded && !request.readableDidRead
  const rawHeaders = rawHeadersOf(request)
  return !rawHeaders.some((name, at) => at % 2 === 0 && saysBody(name.toLowerCase(), rawHeaders[at + 1]))
}

/** A mock, as of node-mocks-http, has none. Its `res.send` bypasses `write`, so its replays would be empty. */
export function rawHeadersOf({ rawHeaders }: { readonly rawHeaders?: string[] }): string[] {
  if (rawHeaders !== undefined) return rawHeaders
  throw new SetupError("the request is a mock; test guarded routes with supertest or Fastify's inject")
}

function saysBody(name: string, value: string | undefined): boolean {
  return name === 'transfer-encoding' || (name === 'content-length' && Number(value) !== 0)
}

/** Parsers inflate before they keep anything. */
function keptBody(
  { body, rawBody }: ParsedRequest,
  request: IncomingMessage & ParsedRequest,
  bytesMax: number,
): RequestBody | 'too-large' {
  const isParsed = () => body !== undefined && isWhole(body, request.headers)
  // A cloud function keeps the bytes on the request of Node.js, which Koa and Fastify wrap.
  const kept = keptOf(rawBody) ?? keptOf(body) ?? (isParsed() ? undefined : keptOf(request.rawBody))
  if (kept !== undefined) return kept.bytes.byteLength > bytesMax ? 'too-large' : { ...kept, contentDecoded: true }
  if (isParsed()) return { parsed: body }
  throw new SetupError(
    'the body of the request was read before and not all of it was kept; put idempotency first, before the body parser, or keep the bytes in req.rawBody',
  )
}

/** Longest body that may parse to `{}`, in bytes, with room for compression. */
const EMPTY_BYTES_MAX = 64

/**
 * Whether the parsed value stands for the whole body. Upload parsers keep the files elsewhere, and other parsers set `{}`
 * if they skip a body. Compared by such a value, one upload would get the response to another.
 */
function isWhole(body: unknown, headers: IncomingHttpHeaders): boolean {
  const type = parseMediaType(headers['content-type'] ?? '')
  if (type?.essence.startsWith('multipart/') === true) return false
  const isEmpty = typeof body === 'object' && body !== null && Object.keys(body).length === 0
  if (!isEmpty) return true
  const mayBeEmpty = type === undefined || isJson(type) || type.essence === 'application/x-www-form-urlencoded'
  return mayBeEmpty && Number(headers['content-length'] ?? 0) <= EMPTY_BYTES_MAX
}

function keptOf(value: unknown): { readonly bytes: Uint8Array; readonly wasText?: true } | undefined {
  if (value instanceof Uint8Array) return { bytes: value }
  return typeof value === 'string' ? { bytes: Buffer.from(value, 'utf8'), wasText: true } : undefined
}

/**
 * Reads to the end in paused mode, and puts all bytes back before the stream can emit `end`.
 */
function readAndPutBack(request: IncomingMessage, bytesMax: number): Promise<Buffer | 'too-large' | 'gone'> {
  return new Promise((resolve) => {
    const chunks: Uint8Array[] = []
    let size = 0
    const done = (result: Buffer | 'too-large' | 'gone') => {
      request.off('readable', read)
      request.off('end', end)
      request.off('close', gone)
      request.off('error', gone)
      // A later hang-up emits `error` too, which needs a listener.
      request.on('error', ignore)
      resolve(result)
    }
    const read = () => {
      for (let chunk = next(request); chunk !== null; chunk = next(request)) {
        // Middleware may have called `setEncoding`.
        const bytes = typeof chunk === 'string' ? Buffer.from(chunk, request.readableEncoding ?? 'utf8') : chunk
        size += bytes.byteLength
        addChunk(chunks, bytes)
        if (size > bytesMax) {
          // A request without a key goes on to its handler, which needs all of the body.
          request.unshift(Buffer.concat(chunks))
          done('too-large')
          return
        }
      }
      if (!request.complete && !hasArrived(request)) return
      const whole = Buffer.concat(chunks)
      if (whole.byteLength > 0) request.unshift(whole)
      // serverless-express clears this while the guard waits, and parsers would then skip the body.
      request.readable = true
      keepUntilRead(request)
      done(whole)
    }
    const end = () => done(Buffer.concat(chunks))
    const gone = () => done('gone')
    // A `readable` listener makes Node read on the next tick, which ends an empty stream, unless a read is under way.
    if (!hasArrived(request)) request.read(0)
    if (hasArrived(request) && request.readableLength === 0 && !request.destroyed) {
      read()
      return
    }
    request.on('readable', read)
    request.on('end', end)
    request.on('close', gone)
    request.on('error', gone)
    if (request.destroyed) gone()
  })
}

/** Reading past the end makes the stream emit `end`. An empty body has no bytes to put back, so its parser would miss that event. */
function next(request: IncomingMessage): Buffer | string | null {
  if (request.readableLength === 0 && hasArrived(request)) return null
  return request.read() as Buffer | string | null
}

function ignore(): void {}
