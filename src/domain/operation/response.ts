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

/** Why an answer cannot be kept. */
export type UnstorableReason = 'too-big' | 'event-stream' | 'trailers'

export const NO_BODY: Uint8Array = new Uint8Array(0)

/** Kept by default. A route may add more. */
export const KEPT: ReadonlySet<string> = new Set([
  'content-type',
  'content-language',
  'content-disposition',
  // Present only if the body was encoded inside the guard.
  'content-encoding',
  'location',
  'link',
  'etag',
  'last-modified',
])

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
  /** The route's `authorizeReplay` decides which callers may see the response. */
  readonly restricted?: true
}

export const REFERENCE_LENGTH_MAX = 2_048
