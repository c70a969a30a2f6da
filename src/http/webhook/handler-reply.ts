/**
 * Handler reply: the response that a webhook handler returns, if it returns one.
 *
 * Handlers often return the result of their last query by accident, so only a `Response` and an object with no other members
 * than `status`, `headers` and `body` count.
 *
 * @module
 */

import { inOwnWords } from '../../shared/error-name.ts'
import { stringifyExactly } from '../../shared/exact-json.ts'
import { NO_BODY, type WholeResponse } from '../response/response.ts'

/** A response of a handler. A `body` other than text or bytes is sent as JSON. */
export interface WebhookReply {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>> | undefined
  readonly body?: unknown
}

const MEMBERS: readonly string[] = ['status', 'headers', 'body']
const WITHOUT_BODY: readonly number[] = [204, 205, 304]

/** undefined: the value is not a response. */
export async function responseOfResult(result: unknown): Promise<WholeResponse | undefined> {
  if (typeof result !== 'object' || result === null || typeof Reflect.get(result, 'status') !== 'number')
    return undefined
  if (!('arrayBuffer' in result)) {
    return Object.keys(result).every((name) => MEMBERS.includes(name)) ? wholeReply(result as WebhookReply) : undefined
  }
  const response = result as Response
  // The answer of a `fetch` is not meant for the provider.
  if (response.url !== '') return undefined
  return { status: response.status, headers: [...response.headers], body: new Uint8Array(await response.arrayBuffer()) }
}

/** @throws {TypeError} The reply could not be sent. This must show before the commit. */
export function wholeReply({ status, headers, body }: WebhookReply): WholeResponse {
  if (!Number.isInteger(status) || status < 200 || status > 599) {
    throw inOwnWords(new TypeError(`the status of a response takes 200 to 599, got ${status}`))
  }
  const all = headers === undefined ? [] : [...new Headers(headers)]
  if (body === undefined || body === null || WITHOUT_BODY.includes(status))
    return { status, headers: all, body: NO_BODY }
  const [type, bytes] =
    body instanceof Uint8Array
      ? ['application/octet-stream', body]
      : typeof body === 'string'
        ? ['text/plain; charset=utf-8', Buffer.from(body)]
        : ['application/json', Buffer.from(stringifyExactly(body))]
  if (!all.some(([name]) => name === 'content-type')) all.push(['content-type', type])
  return { status, headers: all, body: bytes }
}
