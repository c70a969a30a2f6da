/**
 * Hosts: the requests of Node.js, Fastify and the Fetch API become one shape, and the answer goes back in theirs.
 *
 * @module
 */

import type { IncomingMessage, ServerResponse } from 'node:http'
import { describeError } from '../../src/shared/error-name.ts'
import type { Reporter } from '../../src/shared/reporter.ts'

export interface Incoming {
  readonly method: string
  readonly url: string
  readonly header: (name: string) => string | undefined
  readonly body: AsyncIterable<Uint8Array> | Iterable<Uint8Array>
  /** The application's CORS middleware has allowed the origin of this request. */
  readonly hasCors: boolean
  /** Aborted if the connection closes before the end of the answer. */
  readonly closed: AbortController
}

export interface Outgoing {
  readonly status: number
  readonly headers: Readonly<Record<string, string>>
  readonly body: string | ReadableStream<Uint8Array> | null
}

export type Serve = (incoming: Incoming) => Promise<Outgoing>

type NodeRequest = IncomingMessage & { readonly raw?: IncomingMessage; readonly body?: unknown }

interface FastifyReply {
  readonly raw: ServerResponse
  hijack(): unknown
  getHeaders(): Record<string, string | string[] | undefined>
}

interface HonoContext {
  readonly req: { readonly raw: Request; arrayBuffer(): Promise<ArrayBuffer> }
  readonly res: Response
}

const ALLOW_ORIGIN = 'access-control-allow-origin'

export async function serveNode(given: unknown, reply: unknown, serve: Serve, reporter: Reporter): Promise<void> {
  const { raw: request = given as IncomingMessage, body: parsed } = given as NodeRequest
  const response = responseOf(reply as ServerResponse | FastifyReply)
  const closed = new AbortController()
  response.once('close', () => response.writableFinished || closed.abort())
  if (response.destroyed) closed.abort()
  try {
    const { status, headers, body } = await serve({
      method: request.method ?? '',
      url: request.url ?? '',
      header: (name) => request.headers[name]?.toString(),
      body: request.readableEnded ? [bytesOf(parsed)] : request,
      hasCors: response.hasHeader(ALLOW_ORIGIN),
      closed,
    })
    response.removeHeader(ALLOW_ORIGIN)
    response.statusCode = status
    for (const [name, value] of Object.entries(headers)) response.setHeader(name, value)
    if (typeof body === 'string' || body === null) return void response.end(body ?? undefined)
    for await (const chunk of body) response.write(chunk)
    // The client has had its time to send the rest, and Node.js would read it without a bound.
    response.end(() => request.complete || request.destroy())
  } catch (error) {
    reporter.failed('console-failed', `The console could not answer: ${describeError(error)}.`)
    response.destroy()
  }
}

export async function serveFetch(given: unknown, serve: Serve): Promise<Response> {
  const context = 'req' in (given as object) ? (given as HonoContext) : undefined
  const request = context?.req.raw ?? (given as Request)
  const closed = new AbortController()
  request.signal.addEventListener('abort', () => closed.abort())
  if (request.signal.aborted) closed.abort()
  const { status, headers, body } = await serve({
    method: request.method,
    url: request.url,
    header: (name) => request.headers.get(name) ?? (name === 'host' ? new URL(request.url).host : undefined),
    // Hono keeps a body that a middleware has read.
    body: context && request.bodyUsed ? [new Uint8Array(await context.req.arrayBuffer())] : (request.body ?? []),
    hasCors: context?.res.headers.has(ALLOW_ORIGIN) ?? false,
    closed,
  })
  // Hono lays the headers of earlier middleware over those of the handler.
  for (const name of [ALLOW_ORIGIN, ...Object.keys(headers)]) context?.res.headers.delete(name)
  return new Response(body, { status, headers })
}

/** Fastify's `onSend` hooks are skipped, because one that compresses would hold back the lines of a run. */
function responseOf(reply: ServerResponse | FastifyReply): ServerResponse {
  if (!('hijack' in reply)) return reply
  reply.hijack()
  for (const [name, value] of Object.entries(reply.getHeaders())) if (value) reply.raw.setHeader(name, value)
  return reply.raw
}

/** For a parser of the application that takes every content type, or this one as `express.raw()` does. */
function bytesOf(parsed: unknown): Uint8Array {
  if (parsed instanceof Uint8Array) return parsed
  return Buffer.from(typeof parsed === 'string' ? parsed : (JSON.stringify(parsed) ?? ''))
}
