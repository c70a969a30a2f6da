/**
 * Request adapters: shows the requests of Node.js and of fetch to a webhook route.
 *
 * @module
 */

import type { IncomingMessage } from 'node:http'
import { consumeBody } from '../fetch/body.ts'
import { type ParsedRequest, readBody } from '../node/body.ts'
import type { WebhookRequest } from './provider.ts'
import type { WebhookExchange } from './route.ts'

/** @param parsed - The object on which the framework keeps a parsed body. */
export function nodeExchange(raw: IncomingMessage, parsed: object, parserFix: string): WebhookExchange {
  return {
    method: raw.method ?? '',
    url: (parsed as { readonly originalUrl?: string }).originalUrl ?? raw.url ?? '/',
    headers: headersOf(Object.entries(raw.headers)),
    parserFix,
    async body(bytesMax) {
      const body = await readBody(raw, bytesMax, keptOn(raw, parsed))
      // The bytes were put back for a parser. None follows, and they would block the connection's next request.
      if (typeof body === 'object') raw.resume()
      return body
    },
  }
}

/** Cloud functions keep the bytes in `rawBody` of the Node.js request. Vercel offers them again through `read`. */
function keptOn(raw: IncomingMessage & ParsedRequest, parsed: ParsedRequest): ParsedRequest {
  const rawBody: unknown = parsed.rawBody ?? raw.rawBody ?? (raw.readableEnded ? raw.read() : null)
  return rawBody === null ? parsed : { rawBody }
}

/** The cure that remains on Node.js if the route cannot come before the parser. */
export const HOST_FIX =
  "If the host parses requests before your code runs, turn that off, or set rawBody of Node's request to the bytes"

export function fetchExchange(request: Request, parserFix: string): WebhookExchange {
  return {
    method: request.method,
    url: request.url.replace(/^[^/]*\/\/[^/]*/, ''),
    headers: headersOf(request.headers),
    parserFix,
    body: (bytesMax) => (request.bodyUsed ? { parsed: undefined } : consumeBody(request, bytesMax, () => {})),
  }
}

export function headersOf(
  entries: Iterable<readonly [string, string | number | readonly string[] | undefined]>,
): WebhookRequest['headers'] {
  const headers: Record<string, string | undefined> = Object.create(null)
  // Adapters for Lambda set Content-Length to a number.
  for (const [name, value] of entries)
    headers[name.toLowerCase()] = typeof value === 'object' ? value?.join(', ') : value?.toString()
  return headers
}
