/**
 * Hono's Node.js response: reads a `Response` of `@hono/node-server` without making a stream of it.
 *
 * That host replaces `Response` with a class that only remembers status, body and headers, and makes a real one on demand.
 * Reading the real one and making a second one costs as much as the rest of the guard. If the host changes its layout,
 * nothing is found here and the stream is read.
 *
 * @module
 */

import type { HeaderList } from '../response/response.ts'

/** Description of the symbol under which the host keeps `[status, body, headers]`, until there is a real response. */
const MEMBER = 'cache'

let lastMember: symbol | undefined

/** undefined: the response is a real one, or its body is neither text nor null. */
export function peekLightResponse(
  response: Response,
): { readonly text: string | null; readonly headers: HeaderList } | undefined {
  if (lastMember === undefined || !(lastMember in response)) {
    lastMember = Object.getOwnPropertySymbols(response).find((symbol) => symbol.description === MEMBER)
  }
  const parts: unknown = lastMember === undefined ? undefined : Reflect.get(response, lastMember)
  if (!Array.isArray(parts) || parts.length !== 3 || parts[0] !== response.status) return undefined
  const text: unknown = parts[1]
  return typeof text === 'string' || text === null ? { text, headers: [...response.headers] } : undefined
}
