/**
 * Fetch response: a Response of `fetch`, returned by a call as it is.
 *
 * `fetch` resolves for every status, even for a declined card; and JSON makes `{}` of its Response. Only the content of a successful one
 * is a result.
 *
 * @module
 */

import { readMember } from './error-members.ts'

interface Fetched {
  readonly ok: boolean
  readonly status: number
  readonly bodyUsed?: boolean
  readonly headers: { get(name: string): string | null }
  readonly body?: unknown
  clone?(): Fetched
  text(): Promise<string>
}

/** Whether a value is a Response, of whichever implementation of `fetch`. */
export function isFetched(value: unknown): value is Fetched {
  return (
    typeof readMember(value, 'ok') === 'boolean' &&
    typeof readMember(value, 'status') === 'number' &&
    typeof readMember(value, 'text') === 'function' &&
    typeof readMember(readMember(value, 'headers'), 'get') === 'function'
  )
}

/**
 * The JSON or the plain text of a successful Response; undefined if it is empty. For anything else, such as a page, it returns the
 * Response, which cannot be stored. Rejects if the body breaks off.
 */
export async function contentOf(response: Fetched): Promise<unknown> {
  if (response.bodyUsed === true) return response
  const text = await response.text()
  if (text.trim() === '') return undefined
  try {
    return JSON.parse(text)
  } catch {
    const isPlain = isPlainText(text, response.headers.get('content-type') ?? '') && !/[\0\ufffd]/.test(text)
    return isPlain ? text : response
  }
}

/** By the start of a body, because services send a plain "ok" as `text/html` or as JSON too. */
export function isPlainText(start: string, type: string): boolean {
  return !/^\s*[<{["]/.test(start) && !/event-stream/i.test(type)
}

/** Whether `keep` has looked for fields of the content on an unread Response, as in `({ id }) => ({ id })`. */
export function missesContent(result: unknown, kept: unknown): boolean {
  if (!isFetched(result) || result.bodyUsed === true || typeof kept !== 'object' || kept === null) return false
  const sought = Object.entries(kept).filter(([name]) => !(name in result))
  return sought.length > 0 && sought.every(([, value]) => value === undefined)
}

/** Leaves the Response unread. Only for a web stream: the copy of a Node.js stream stalls until its original is read. */
export async function peekContent(response: Fetched): Promise<string | undefined> {
  try {
    return response.body instanceof ReadableStream ? await response.clone?.().text() : undefined
  } catch {
    return undefined
  }
}

/** Throws a failed Response in the shape that HTTP clients use, so that it is classified as the provider's answer. */
export async function refuseFailed<Result>(result: Result): Promise<Result> {
  if (!isFetched(result) || result.ok) return result
  const { status, headers } = result
  // A body that was read before, or is cut off, leaves the status to judge by.
  const body = await result.text().catch(() => '')
  const error = Object.assign(new Error(`the call returned status ${status}`), { status, headers, body })
  // Loggers print enumerable members, and a provider may quote the API key.
  throw Object.defineProperties(error, { headers: { enumerable: false }, body: { enumerable: false } })
}
