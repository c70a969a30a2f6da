/**
 * Exchange on fetch: `Request` in, `Response` out, as Hono, Next.js, Bun, Deno and workers have them.
 *
 * @module
 */

import { inOwnWords } from '../../shared/error-name.ts'
import type { Exchange, GuardAnswer, LiveRouteContext, Raised, RequestBody } from '../exchange.ts'
import type { Guard } from '../guard.ts'
import { SetupError } from '../reports/setup-error.ts'
import {
  type HeaderList,
  headOf,
  type Produced,
  type StatusResponse,
  sharedHeaders,
  type WholeResponse,
} from '../response/response.ts'
import { cancelLater, consumeBody, readClonedBody, withBody } from './body.ts'
import { type Captured, captureResponse } from './capture-response.ts'
import { LiveResponse, readUnsent } from './live-response.ts'

export interface FetchExchange<Req> {
  /** The framework's request, for hooks. */
  readonly request: Req
  readonly raw: Request
  readonly template: string | undefined
  /** The handler's error, if the framework has made a response of it. */
  uncaught?(): unknown
  /** Returns the body if the framework has read it already. */
  readonly readAlready?: (() => Promise<RequestBody>) | undefined
  /** Runs the handler as if nothing were there; undefined if it made no response. */
  readonly unguarded: () => Promise<Response | undefined>
  /** Throws a refusal to the application's error handler, if the framework has one. */
  readonly raise?: ((raised: Raised, problem: WholeResponse) => never) | undefined
}

/** The request for a handler. */
export interface HandlerRequest {
  /** The body's bytes, if the guard has read them. */
  readonly bytes: Uint8Array | undefined
  /**
   * A request that can be read from the beginning, and does not abort if the caller hangs up. Made on demand: it costs as
   * much as a look-up, and a replay needs none.
   */
  readonly request: () => Request
  /** Takes a body that will not be sent. A step that writes to it still stores its bytes, or a retry's body would lack them. */
  readonly discard: (body: ReadableStream<Uint8Array>) => void
}

/**
 * Guards one request. `start` starts the handler.
 *
 * @returns undefined only if `unguarded` does. Rejects with the handler's own error.
 */
export function guardFetch<Tx, Req>(
  guard: Guard<Tx, Req>,
  exchange: FetchExchange<Req>,
  start: (context: LiveRouteContext<Tx>, readable: HandlerRequest) => Promise<Response | undefined>,
): Promise<Response | undefined> {
  const { raw } = exchange
  const { keyHeader } = guard.policy
  let read: Uint8Array | undefined
  let captured: Captured | undefined
  let running: Promise<Produced> | undefined
  let live: LiveResponse | undefined
  /** Has the response of a stream, which goes out before the guard's answer. */
  const early = guard.policy.run && Promise.withResolvers<Response | undefined>()
  const key = keyHeader === undefined ? null : raw.headers.get(keyHeader)
  const facts: Exchange<Tx, Req> = {
    request: exchange.request,
    method: raw.method,
    target: raw.url,
    headers: raw.headers,
    keyLines: key === null ? [] : [key],
    template: exchange.template,
    watch: undefined,
    watchCaller() {
      // Hono's server for Node.js makes the signal at its first use.
      const { signal } = raw
      return () => signal.aborted
    },
    body(bytesMax) {
      if (read !== undefined) return { bytes: read, contentDecoded: false }
      if (raw.bodyUsed) {
        if (exchange.readAlready !== undefined) return exchange.readAlready()
        throw new SetupError('the body of the request was read before; put idempotency first')
      }
      return consumeBody(raw, bytesMax, (bytes) => {
        read = bytes
      })
    },
    peekBody: async (bytesMax) => await (raw.bodyUsed ? facts.body(bytesMax) : readClonedBody(raw, bytesMax)),
    run(context, passUnstorable) {
      const bytes = read
      const request = () => (bytes === undefined ? raw : (facts.copy = withBody(raw, bytes)))
      guard.handlerStarts(facts)
      const discard = (body: ReadableStream<Uint8Array>): void => {
        if (facts.stream === undefined) cancelLater(body)
        else readUnsent(body, facts.stream, answering)
      }
      running = start(context, { bytes, request, discard }).then(async (response) => {
        if (response === undefined) {
          guard.policy.warnings.returnedNothing(facts, 'Return a Response')
          throw inOwnWords(new TypeError('The guarded handler returned no Response: it must return a Response'))
        }
        const { stream } = facts
        const follow =
          stream && early && ((own: Response) => (live = new LiveResponse(own, stream, early.resolve)).read())
        captured = await captureResponse(response, guard.policy, passUnstorable, follow)
        return captured.produced
      })
      return running
    },
    produced: () => captured?.produced,
    uncaught: () => exchange.uncaught?.(),
  }
  const answering: Promise<Response | undefined> = guard.handle(facts).then((answer) => {
    if (answer.kind !== 'handler') live?.drop()
    switch (answer.kind) {
      case 'unguarded':
        return runUnguarded(exchange, answer)
      case 'handler':
        if (captured === undefined) return new Response(null, { status: 500 })
        return withAddedHeaders(captured.response(), answer.addedHeaders)
      case 'instead':
        // The host gets this response, so it does not see an error of the handler.
        running?.catch((error: unknown) => guard.handlerFailed(error, facts, answer))
        if (answer.raised !== undefined && running === undefined) exchange.raise?.(answer.raised, answer.response)
        return replacing(captured, answer.response)
      case 'gone':
        // The caller has hung up, but the host needs a Response.
        return new Response(null, { status: 400 })
    }
  })
  if (early === undefined) return answering
  answering.then(early.resolve, (error: unknown) => {
    live?.drop()
    if (facts.stream?.wasOpened === true) guard.policy.warnings.failed(error, facts)
    else early.reject(error)
  })
  return early.promise
}

async function runUnguarded<Req>(
  exchange: FetchExchange<Req>,
  { ended }: Extract<GuardAnswer, { kind: 'unguarded' }>,
): Promise<Response | undefined> {
  let response: Response | undefined
  try {
    response = await exchange.unguarded()
    return response
  } finally {
    ended?.(response?.status ?? 500, [...(response?.headers ?? [])])
  }
}

function replacing(captured: Captured | undefined, response: WholeResponse): Response {
  const outer = captured === undefined ? [] : sharedHeaders(headOf(captured.produced).headers)
  captured?.drop()
  return responseOf({ ...response, headers: [...outer, ...response.headers] })
}

function withAddedHeaders(response: Response, addedHeaders: HeaderList): Response {
  try {
    for (const [name, value] of addedHeaders) response.headers.set(name, value)
    return response
  } catch {
    // Responses from `Response.redirect()` and from `fetch` have immutable headers.
    const { status, statusText, body } = response
    return withAddedHeaders(new Response(body, { status, statusText, headers: [...response.headers] }), addedHeaders)
  }
}

/** A `Response` of a whole answer. */
export function responseOf({ status, headers, body, events }: StatusResponse): Response {
  const made = new Headers()
  for (const [name, value] of headers) made.append(name, value)
  if (events !== undefined) return new Response(events, { status, headers: made })
  // A handler may have announced a stream before it failed. The host adds a length, and clients refuse a response with both.
  made.delete('transfer-encoding')
  // `Response` refuses even an empty body with a status such as 204.
  return new Response(body.byteLength === 0 ? null : (body as Uint8Array<ArrayBuffer>), { status, headers: made })
}
