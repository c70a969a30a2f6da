/**
 * Response: an answer as a whole, before it goes to a socket and after it comes out of the store.
 *
 * @module
 */

import { type HeaderList, NO_BODY, type UnstorableReason, type WholeResponse } from '../../domain/operation/response.ts'

export { type HeaderList, NO_BODY, type UnstorableReason, type WholeResponse }

/** The handler's response. In both cases nothing of it was sent yet. */
export type Produced =
  | { readonly kind: 'whole'; readonly response: WholeResponse }
  | {
      readonly kind: 'unstorable'
      readonly status: number
      readonly headers: HeaderList
      readonly reason: UnstorableReason
    }

/** With `events`, the body is that stream. */
export interface StatusResponse extends WholeResponse {
  readonly events?: ReadableStream<Uint8Array> | undefined
}

export function headOf(produced: Produced): Pick<WholeResponse, 'status' | 'headers'> {
  return produced.kind === 'whole' ? produced.response : produced
}

/**
 * Marks an answer that is recorded, so that every repeat gets it. A client takes no other "no" for final while an earlier
 * attempt has no answer: a proxy or a login page may have given it.
 *
 * The value `partly` marks a refusal that is not recorded, of an operation whose steps may be: a new key would repeat them.
 */
export const RECORDED = 'idempotency-recorded'

/** The first value of a header. */
export function headerOf(headers: HeaderList, name: string): string | undefined {
  return headers.find(([known]) => known === name)?.[1]
}

export function isEventStream(headers: HeaderList): boolean {
  return headerOf(headers, 'content-type')?.toLowerCase().startsWith('text/event-stream') === true
}

/** Whether the head announces a body that is meant to arrive in parts. */
export function isStream(headers: HeaderList): boolean {
  return isEventStream(headers) || headerOf(headers, 'transfer-encoding') !== undefined
}

/** The limits of a route for the bodies that it stores. */
export interface BodyLimits {
  readonly responseBytesMax: number
  readonly streamBytesMax: number
}

/** Never kept, even if a route asks for them: they belong to one connection, one caller or one moment. */
export const NEVER_KEPT: ReadonlySet<string> = new Set([
  'set-cookie',
  'set-cookie2',
  'www-authenticate',
  'proxy-authenticate',
  'authorization',
  'proxy-authorization',
  'connection',
  'keep-alive',
  'transfer-encoding',
  'te',
  'trailer',
  'upgrade',
  'date',
  'content-length',
  'vary',
  'age',
  'server-timing',
  'traceparent',
  'tracestate',
  'x-request-id',
])

const NEVER_KEPT_PREFIX = /^(access-control-|x-ratelimit-|ratelimit)/

/** Whether a route may ask for this header to be kept. */
export function mayBeKept(name: string): boolean {
  return !NEVER_KEPT.has(name) && !NEVER_KEPT_PREFIX.test(name)
}

/** Headers that middleware adds to every response. A response that replaces the handler's gets them too. */
const OF_EVERY_ANSWER = /^(access-control-.*|vary|x-request-id)$/

/** The headers of an answer that do not belong to it alone. */
export function sharedHeaders(headers: HeaderList): HeaderList {
  return headers.filter(([name]) => OF_EVERY_ANSWER.test(name))
}

/** Each name once, with all its values, as header setters take them. */
export function groupedHeaders(headers: HeaderList): [name: string, value: string | string[]][] {
  const grouped = new Map<string, string[]>()
  for (const [name, value] of headers) grouped.set(name, [...(grouped.get(name) ?? []), value])
  return [...grouped].map(([name, values]) => [name, values.length === 1 ? (values[0] ?? '') : values])
}
