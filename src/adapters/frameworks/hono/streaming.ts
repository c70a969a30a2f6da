/**
 * The helpers of `hono/streaming` catch the error of their callback and end the body as if it were complete, so the guard would store half
 * a response as a success. These helpers break the body instead.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import { type OnStreamError, type StreamCallback, StreamWriter } from './stream-writer.ts'

/** The part of Hono's context that the helpers for streams use. */
export interface StreamContext {
  /** Hono's server for Node.js has the request of Node.js in `incoming`. */
  readonly env?: unknown
  header(name: string, value: string): void
  body(data: ReadableStream): Response
}

/**
 * Streams the bytes that `callback` writes. Use it in place of Hono's `stream`, which a guarded route refuses. If `callback` throws, the
 * body breaks, and the response is not stored as a success.
 */
export function stream(context: StreamContext, callback: StreamCallback, onError?: OnStreamError): Response {
  return context.body(StreamWriter.bodyOf(callback, onError))
}

/**
 * Like `stream`, with the headers of plain text.
 *
 * @example
 * app.post('/report', idempotency(once, { scope, mode: 'run' }), (c) =>
 *   streamText(c, async (stream) => {
 *     await stream.writeln('started')
 *   }),
 * )
 */
export function streamText(context: StreamContext, callback: StreamCallback, onError?: OnStreamError): Response {
  announce(context, 'text/plain; charset=UTF-8')
  context.header('x-content-type-options', 'nosniff')
  return stream(context, callback, onError)
}

/** Like `stream`, with the headers of server-sent events. Write them with `writeSSE`. */
export function streamSSE(context: StreamContext, callback: StreamCallback, onError?: OnStreamError): Response {
  announce(context, 'text/event-stream')
  context.header('cache-control', 'no-cache')
  return stream(context, callback, onError)
}

function announce(context: StreamContext, contentType: string): void {
  context.header('content-type', contentType)
  // Hono's compression and its server for Node.js hold back bytes of a response without this header. But HTTP/2 forbids it, and Node.js
  // then throws outside the request.
  const { incoming } = Object(context.env) as { readonly incoming?: { readonly httpVersionMajor?: number } }
  if (incoming?.httpVersionMajor !== 2) context.header('transfer-encoding', 'chunked')
}

const HIDES_ERRORS =
  "A guarded route refuses the helpers of hono/streaming, which hide their callback's errors, and c.newResponse(stream), which they call. " +
  "Import stream, streamText or streamSSE from 'effectively-once/hono', or return new Response(stream)"

/** Runs the handler. Hono's helpers show only as a call of `c.newResponse` with a stream and nothing else. */
export async function refusingHonoStreams(
  context: object,
  next: () => Promise<void>,
  discard: (body: ReadableStream) => void,
): Promise<void> {
  const own = Reflect.get(context, 'newResponse') as (...given: unknown[]) => unknown
  let isRunning = true
  const value: typeof own = (...given) => {
    const [body] = given
    if (!isRunning || given.length !== 1 || !(body instanceof ReadableStream)) return own(...given)
    // The helper has started its callback, which may be inside a step.
    discard(body)
    throw inOwnWords(new TypeError(HIDES_ERRORS))
  }
  Reflect.defineProperty(context, 'newResponse', { value, configurable: true, writable: true })
  try {
    await next()
  } finally {
    isRunning = false
  }
}
