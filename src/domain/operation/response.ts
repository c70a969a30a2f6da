/**
 * Response: the parts of an HTTP response that a record holds. Routes store them, and so do jobs that finish a request.
 *
 * @module
 */

/** Names in lower case, in order; a name may appear more than once. */
export type HeaderList = readonly (readonly [name: string, value: string])[]

/** A complete response. */
export interface WholeResponse {
  readonly status: number
  readonly headers: HeaderList
  readonly body: Uint8Array
}

/** Why an answer cannot be kept. `incomplete`: it lacks the bytes of a finished step. */
export type UnstorableReason = 'too-big' | 'event-stream' | 'trailers' | 'incomplete'

export const NO_BODY: Uint8Array = new Uint8Array(0)

/** These describe the bytes as they are encoded, so they are wrong after any change of the body. */
export const OF_EXACT_BYTES: readonly string[] = ['content-digest', 'repr-digest', 'digest', 'content-md5']

/** Holds the nonce of a page whose policy is set outside the guard. The adapter that adds it removes it again. */
export const STORED_NONCE = 'idempotency-nonce'

const KEPT: ReadonlySet<string> = new Set([
  'content-type',
  'content-language',
  'content-disposition',
  // Present only if the body was encoded inside the guard.
  'content-encoding',
  'location',
  'link',
  'etag',
  'last-modified',
  'content-location',
  'content-range',
  'preference-applied',
  // A proxy sends the file that these name in place of the empty body.
  'x-accel-redirect',
  'x-sendfile',
  ...OF_EXACT_BYTES,
  STORED_NONCE,
])

/** Instructions for htmx, Inertia, Turbo and Unpoly, which take the place of a redirect. */
const FOR_SCRIPTS = /^(?:hx-|x-inertia|turbo-|x-up-)/

/**
 * These tell a browser how to treat a document, and a policy may name a nonce in it. Middleware adds them to JSON too, where
 * they would only make each record larger.
 */
const OF_DOCUMENTS =
  /^(?:content-security-policy(?:-report-only)?|cross-origin-\w+-policy|(?:permissions|referrer|document|integrity)-policy|refresh|report-to|reporting-endpoints|x-robots-tag|x-(?:content-type|frame)-options)$/

/** The headers that belong to the body, and so are stored with it. `isNamed` adds those that a route asks for. */
export function keptHeaders(headers: HeaderList, isNamed?: (name: string) => boolean): HeaderList {
  const isJson = headers.some(([name, value]) => name === 'content-type' && /^[^;]*json/i.test(value))
  return headers.filter(
    ([name]) =>
      KEPT.has(name) || FOR_SCRIPTS.test(name) || (!isJson && OF_DOCUMENTS.test(name)) || isNamed?.(name) === true,
  )
}

/** Refusals that depend on the caller or the moment, not on the operation. */
const RELEASED: ReadonlySet<number> = new Set([401, 403, 407, 408, 425, 429])

/** Whether a response with this status may be stored. (T5) */
export function isFinalStatus(status: number): boolean {
  return !(status >= 500 || RELEASED.has(status))
}

/** `kept`, or the reason why the body was not stored. */
export type BodyState = 'kept' | 'not-kept' | UnstorableReason

/** Format of ResponseMeta written now. A higher one comes with a reader of each earlier one, and with stored rows (test/released/stored). */
export const META_VERSION = 1

/** Stored as the record's outcome. */
export interface ResponseMeta {
  /** Format of this object. */
  readonly http: typeof META_VERSION
  readonly status: number
  readonly body: BodyState
  readonly reference?: string
  /** Of a webhook's event. */
  readonly eventType?: string
  /** The route's `authorizeReplay` decides which callers may see the response. Without one, the caller was authenticated after the guard. */
  readonly restricted?: true
  /**
   * A digest of the credentials of a caller that was authenticated after the guard. Only they get the response. `body` says
   * `not-kept` then, so that a reader which cannot compare them, such as release 0.7.0, withholds it.
   */
  readonly credentials?: string
}

export const REFERENCE_LENGTH_MAX = 2_048
