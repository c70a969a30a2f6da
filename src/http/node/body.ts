/**
 * Body: the bytes of a request, read before anything parses them, and put back so that parsers find them as they came.
 *
 * Where something has parsed them already, what it kept is taken: `rawBody` (bytes), a Buffer or string in `body`, else
 * the parsed value, which is compared by its canonical form.
 *
 * @module
 */

import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http'
import { Readable } from 'node:stream'
import { isJson, parseMediaType } from '../../fingerprint/media-type.ts'
import { RELEASE } from '../../shared/process-wide.ts'
import type { ReadBody, RequestBody } from '../exchange.ts'
import { addPiece } from '../request/pieces.ts'
import { NO_BODY } from '../response/response.ts'
import { SetupError } from '../routes/setup-error.ts'
import { hasArrived } from './internals.ts'
import { canCopyArrivingBody, copyArrivingBody, keepUntilRead, showSocketAsReadable } from './request-overlay.ts'

/** What body parsers leave on a request. */
export interface ParsedRequest {
  readonly body?: unknown
  readonly rawBody?: unknown
}

/** Where the bytes lie that were read and put back. */
const BODY = Symbol.for(`${RELEASE} body`)

interface Read extends IncomingMessage {
  [BODY]?: RequestBody
}

/** The body, when it was read for a guard before. */
export function knownBody(request: IncomingMessage): RequestBody | undefined {
  return (request as Read)[BODY]
}

/**
 * The body. `gone`: the caller hung up before its end. Bounded by `bytesMax`; the time is bounded by the server.
 *
 * @throws {SetupError} when something has read the body and kept nothing of it.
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
  if (request.readableDidRead || request.readableEnded) return keptBody(parsed, request.headers, bytesMax)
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

/** As `readBody`, for a request that reaches its handler whatever its body is. */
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
 * The body, where a layer in front has put a stream of its own in the place of the request, for instance one that
 * inflates: read, remembered for `readBody`, and given back as a stream to go on with.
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
    addPiece(chunks, bytes)
  }
  const bytes = Buffer.concat(chunks)
  ;(request as Read)[BODY] = { bytes, contentDecoded: true }
  return Readable.from(bytes.byteLength === 0 ? [] : [bytes])
}

/** In HTTP/1 the head says whether there is a body, as it came: layers in front change `headers`. In HTTP/2 it need not. */
function hasNoBody({ headers, rawHeaders, httpVersionMajor }: IncomingMessage): boolean {
  if (httpVersionMajor > 1 || headers['transfer-encoding'] !== undefined) return false
  const length = headers['content-length']
  if (length !== undefined && length !== '0') return false
  return !rawHeaders.some((name, at) => at % 2 === 0 && saysBody(name.toLowerCase(), rawHeaders[at + 1]))
}

function saysBody(name: string, value: string | undefined): boolean {
  return name === 'transfer-encoding' || (name === 'content-length' && value !== '0')
}

/** Parsers inflate before they keep anything. */
function keptBody(
  { body, rawBody }: ParsedRequest,
  headers: IncomingHttpHeaders,
  bytesMax: number,
): RequestBody | 'too-large' {
  const bytes = bytesOf(rawBody) ?? bytesOf(body)
  if (bytes !== undefined) return bytes.byteLength > bytesMax ? 'too-large' : { bytes, contentDecoded: true }
  if (body !== undefined && isWhole(body, headers)) return { parsed: body }
  throw new SetupError('the body of the request was read before and not all of it was kept; put idempotency first')
}

/** Longest body that may parse to `{}`, bytes; a few more when it came compressed. */
const EMPTY_BYTES_MAX = 64

/**
 * Whether what was parsed is all that was sent. What reads uploads leaves the files elsewhere, and parsers lay an empty
 * object where they have parsed nothing: compared by that, one upload would be answered with the answer to another.
 */
function isWhole(body: unknown, headers: IncomingHttpHeaders): boolean {
  const type = parseMediaType(headers['content-type'] ?? '')
  if (type?.essence.startsWith('multipart/') === true) return false
  const isEmpty = typeof body === 'object' && body !== null && Object.keys(body).length === 0
  if (!isEmpty) return true
  const mayBeEmpty = type === undefined || isJson(type) || type.essence === 'application/x-www-form-urlencoded'
  return mayBeEmpty && Number(headers['content-length'] ?? 0) <= EMPTY_BYTES_MAX
}

function bytesOf(value: unknown): Uint8Array | undefined {
  if (value instanceof Uint8Array) return value
  return typeof value === 'string' ? Buffer.from(value, 'utf8') : undefined
}

/**
 * Reads to the end in paused mode and puts all of it back in the turn in which the end is known, before the stream tells
 * anybody about its end.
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
      // Somebody has to listen: a caller that hangs up later is an `error` too.
      request.on('error', ignore)
      resolve(result)
    }
    const read = () => {
      for (let chunk = next(request); chunk !== null; chunk = next(request)) {
        // Somebody may have asked for text.
        const bytes = typeof chunk === 'string' ? Buffer.from(chunk, request.readableEncoding ?? 'utf8') : chunk
        size += bytes.byteLength
        addPiece(chunks, bytes)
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
