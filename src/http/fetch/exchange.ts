/**
 * Exchange on fetch: `Request` in, `Response` out, as Hono, Next.js, Bun, Deno and workers have them.
 *
 * @module
 */

import type { Exchange, GuardAnswer, HandlerContext, Raised, RequestBody } from '../exchange.ts'
import type { Guard } from '../guard.ts'
import { addPiece } from '../request/pieces.ts'
import {
  type HeaderList,
  NO_BODY,
  type Produced,
  RECORDED,
  sharedHeaders,
  type WholeResponse,
} from '../response/response.ts'
import { SetupError } from '../routes/setup-error.ts'
import { textOf } from './light-response.ts'

export interface FetchExchange<Req> {
  /** What hooks get. */
  readonly request: Req
  readonly raw: Request
  readonly template: string | undefined
  /** Where the framework has read the body already. */
  readonly readAlready?: (() => Promise<RequestBody>) | undefined
  /** Runs the handler as if nothing were there; undefined if it made no response. */
  readonly unguarded: () => Promise<Response | undefined>
  /** Throws a refusal to the application's error handler, where the framework has one. */
  readonly raise?: ((raised: Raised, problem: WholeResponse) => never) | undefined
}

/** The request for a handler. */
export interface Readable {
  /** The body's bytes, where the guard has read them. */
  readonly bytes: Uint8Array | undefined
  /**
   * A request that can be read from the beginning, and does not abort when the caller hangs up. Made when it is asked
   * for: it costs as much as a look-up, and a replay needs none.
   */
  readonly request: () => Request
}

/**
 * Guards one request. `start` starts the handler.
 *
 * @returns undefined only if `unguarded` does. Rejects with the handler's own error.
 */
export async function guardFetch<Tx, Req>(
  guard: Guard<Tx, Req>,
  exchange: FetchExchange<Req>,
  start: (context: HandlerContext<Tx>, readable: Readable) => Promise<Response>,
): Promise<Response | undefined> {
  const { raw } = exchange
  const { responseBytesMax } = guard.policy
  let read: Uint8Array | undefined
  let captured: Captured | undefined
  let started = false
  const key = raw.headers.get('idempotency-key')
  const facts: Exchange<Tx, Req> = {
    request: exchange.request,
    method: raw.method,
    target: raw.url,
    headers: raw.headers,
    keyLines: key === null ? [] : [key],
    template: exchange.template,
    body(bytesMax) {
      if (raw.bodyUsed) {
        if (exchange.readAlready !== undefined) return exchange.readAlready()
        throw new SetupError('the body of the request was read before; put idempotency first')
      }
      return readBytes(raw, bytesMax).then((bytes) => {
        if (!(bytes instanceof Uint8Array)) return bytes
        read = bytes
        return { bytes, contentDecoded: false }
      })
    },
    async peekBody(bytesMax) {
      if (raw.bodyUsed) return await facts.body(bytesMax)
      // A clone that is not read would keep all of the body in memory.
      if (Number(raw.headers.get('content-length')) > bytesMax) return 'too-large'
      const bytes = await readStream(raw.clone(), bytesMax)
      return bytes instanceof Uint8Array ? { bytes, contentDecoded: false } : bytes
    },
    async run(context, passUnstorable) {
      started = true
      const bytes = read
      const request = () => (bytes === undefined ? raw : withBody(raw, bytes))
      const response = await start(context, { bytes, request })
      captured =
        captureAtOnce(response, responseBytesMax) ?? (await capture(response, responseBytesMax, passUnstorable))
      return captured.produced
    },
  }
  const answer: GuardAnswer = await guard.handle(facts)
  switch (answer.kind) {
    case 'unguarded': {
      let response: Response | undefined
      try {
        response = await exchange.unguarded()
        return response
      } finally {
        answer.ended?.(response?.status ?? 500, [...(response?.headers ?? [])])
      }
    }
    case 'handler':
      if (captured === undefined) return new Response(null, { status: 500 })
      return answer.recorded ? marked(captured.response()) : captured.response()
    case 'instead': {
      if (answer.raised !== undefined && !started) exchange.raise?.(answer.raised, answer.response)
      const { produced } = captured ?? {}
      const outer = produced === undefined ? [] : sharedHeaders(headersOf(produced))
      captured?.drop()
      return responseOf({ ...answer.response, headers: [...outer, ...answer.response.headers] })
    }
    case 'gone':
      // Nobody is there; a Response has to be returned all the same.
      return new Response(null, { status: 400 })
  }
}

function marked(response: Response): Response {
  try {
    response.headers.set(RECORDED, 'true')
    return response
  } catch {
    // Headers of `Response.redirect()` and of what fetch has given cannot be changed.
    const { status, statusText, body } = response
    return new Response(body, { status, statusText, headers: [...response.headers, [RECORDED, 'true']] })
  }
}

/** A `Response` of a whole answer. */
export function responseOf({ status, headers, body }: WholeResponse): Response {
  const made = new Headers()
  for (const [name, value] of headers) made.append(name, value)
  // Statuses without a body take none, not even an empty one.
  return new Response(body.byteLength === 0 ? null : (body as Uint8Array<ArrayBuffer>), { status, headers: made })
}

function headersOf(produced: Produced): HeaderList {
  return produced.kind === 'whole' ? produced.response.headers : produced.headers
}

function readBytes(request: Request, bytesMax: number): Promise<Uint8Array | 'too-large' | 'gone'> {
  const declared = Number(request.headers.get('content-length') ?? Number.NaN)
  // A server ends a body at its declared length, and hosts read such bodies without making a stream of them.
  if (declared >= 0 && declared <= bytesMax) {
    return request.arrayBuffer().then(
      (whole) => (whole.byteLength > bytesMax ? 'too-large' : new Uint8Array(whole)),
      () => 'gone',
    )
  }
  return declared > bytesMax ? Promise.resolve('too-large') : readStream(request, bytesMax)
}

async function readStream(request: Request, bytesMax: number): Promise<Uint8Array | 'too-large' | 'gone'> {
  if (request.body === null) return NO_BODY
  const reader = request.body.getReader()
  const chunks: Uint8Array[] = []
  let size = 0
  try {
    for (;;) {
      const { done, value } = await reader.read()
      if (done) return Buffer.concat(chunks)
      size += value.byteLength
      if (size > bytesMax) {
        cancelLater(reader)
        return 'too-large'
      }
      addPiece(chunks, value)
    }
  } catch {
    return 'gone'
  }
}

/** Without the signal: a caller that hangs up does not stop the work. */
function withBody(raw: Request, bytes: Uint8Array): Request {
  const { method, headers, url } = raw
  const made = new Request(url, {
    method,
    headers,
    ...(bytes.byteLength === 0 ? {} : { body: bytes as Uint8Array<ArrayBuffer> }),
  })
  return withMembers(made, raw)
}

/** What the host has put on its requests besides (`nextUrl`, `cookies`, `params`), read from the one that it made. */
function withMembers(made: Request, raw: Request): Request {
  for (let owner: object | null = raw; owner !== null; owner = Object.getPrototypeOf(owner) as object | null) {
    if (owner === Request.prototype) break
    for (const name of Object.getOwnPropertyNames(owner)) {
      if (name in made) continue
      const get = (): unknown => {
        const value: unknown = Reflect.get(raw, name)
        return typeof value === 'function' ? (value.bind(raw) as unknown) : value
      }
      Object.defineProperty(made, name, { configurable: true, enumerable: true, get })
    }
  }
  return made
}

/** A handler's response, read as far as it is kept. */
interface Captured {
  readonly produced: Produced
  /** The handler's response, to be sent. */
  response(): Response
  /** It will not be sent. */
  drop(): void
}

/** A response whose body is known without reading it. */
function captureAtOnce(response: Response, bytesMax: number): Captured | undefined {
  checkResponse(response)
  const text = textOf(response)
  // An event stream is none that is kept, and with an encoding of the transfer the host could not send it as it is.
  if (text === undefined || isEventStream(response) || response.headers.has('transfer-encoding')) return undefined
  const body = text === null ? NO_BODY : Buffer.from(text, 'utf8')
  if (body.byteLength > bytesMax) return undefined
  const produced = whole(response.status, [...response.headers], body)
  return { produced, response: () => response, drop: () => {} }
}

async function capture(response: Response, bytesMax: number, pass: boolean): Promise<Captured> {
  const { status } = response
  const headers: HeaderList = [...response.headers]
  const untouched = () => response
  if (isEventStream(response)) {
    return {
      produced: { kind: 'unstorable', status, headers, reason: 'event-stream' },
      response: untouched,
      drop: () => cancelLater(response.body),
    }
  }
  if (response.body === null) {
    return { produced: whole(status, headers, NO_BODY), response: untouched, drop: () => {} }
  }
  const reader = response.body.getReader()
  const chunks: Uint8Array[] = []
  let size = 0
  const again = (body: ConstructorParameters<typeof Response>[0]) => () => {
    const made = new Response(body, { status, statusText: response.statusText, headers: [...response.headers] })
    // Handlers say that they send chunks (Hono's streamText). The host knows better how it sends what was read, and both
    // that and a length make an answer that no client takes.
    made.headers.delete('transfer-encoding')
    return made
  }
  for (;;) {
    const { done, value } = await reader.read()
    if (done) break
    addPiece(chunks, value)
    size += value.byteLength
    if (size > bytesMax) {
      const drop = () => cancelLater(reader)
      const rest = pass || status >= 400 ? again(continued(chunks, reader)) : untouched
      return { produced: { kind: 'unstorable', status, headers, reason: 'too-big' }, response: rest, drop }
    }
  }
  const body = Buffer.concat(chunks)
  return { produced: whole(status, headers, body), response: again(body), drop: () => {} }
}

/** Refuses before the commit what nobody can send. */
function checkResponse(response: Response): void {
  if (!isResponse(response)) throw new TypeError('a guarded handler must return a Response')
  // `Response.error()` has 0.
  if (response.status < 200) throw new RangeError(`an answer cannot have the status ${response.status}`)
}

function isEventStream(response: Response): boolean {
  return response.headers.get('content-type')?.toLowerCase().startsWith('text/event-stream') === true
}

/** Also one of another copy of fetch, such as undici from npm. */
function isResponse(response: unknown): response is Response {
  if (response instanceof Response) return true
  if (typeof response !== 'object' || response === null) return false
  const { status, headers, body } = response as Partial<Response>
  return typeof status === 'number' && typeof headers?.get === 'function' && body !== undefined
}

/**
 * Cancels in a later turn. A web stream over a node stream throws where nobody can catch it when it is cancelled between
 * being asked for more and getting it.
 */
function cancelLater(stream: Pick<ReadableStreamDefaultReader, 'cancel'> | null): void {
  setImmediate(() => {
    stream?.cancel().catch(() => {})
  })
}

function whole(status: number, headers: HeaderList, body: Uint8Array): Produced {
  return { kind: 'whole', response: { status, headers, body } }
}

/** What was read, then the rest as it is asked for. */
function continued(
  chunks: Uint8Array[],
  reader: ReadableStreamDefaultReader<Uint8Array<ArrayBuffer>>,
): ReadableStream<Uint8Array> {
  return new ReadableStream<Uint8Array>({
    async pull(controller) {
      const kept = chunks.shift()
      if (kept !== undefined) {
        controller.enqueue(kept)
        return
      }
      const { done, value } = await reader.read()
      if (done) controller.close()
      else controller.enqueue(value)
    },
    cancel: (reason) => reader.cancel(reason),
  })
}
