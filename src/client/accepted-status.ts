/**
 * Accepted status: reads the state of an operation from the status resource that a 202 names in `Location`.
 *
 * @module
 */

import type { Answer } from './attempt.ts'
import { fromBase64 } from './base64.ts'
import { jsonObject } from './problem.ts'

export type OperationStatus =
  | { readonly state: 'in-progress' | 'unknown' | 'not-found' }
  /** `result` is undefined if the resource lacks it; sending the operation again returns it. */
  | { readonly state: 'completed'; readonly result: unknown }

/** The status document; undefined for anything else, such as a job resource of the service's own. */
export function statusOf(body: Uint8Array): OperationStatus | undefined {
  const document = jsonObject(body)
  if (typeof document?.['operation_ref'] !== 'string') return undefined
  switch (document['state']) {
    case 'completed':
      return { state: 'completed', result: document['result'] }
    case 'in-progress':
    case 'unknown':
    case 'not-found':
      return { state: document['state'] }
    default:
      return undefined
  }
}

/** The status URL of a 202. Null for another origin, which must not see this origin's credentials. */
export function statusUrlOf(url: string, location: string | null): string | null {
  if (location === null) return null
  try {
    const found = new URL(location, url)
    found.hash = ''
    return found.origin === new URL(url).origin && found.username === '' ? found.href : null
  } catch {
    return null
  }
}

/**
 * Turns the result in a status resource into a response. It is either `{ status, headers, body | body_base64 }`, or any
 * other value, which becomes the body of a 200.
 */
export function answerOf(result: unknown, headers: Headers): Answer {
  const base = { bodyOmitted: false, opaque: false, redirected: false }
  const stored = storedAnswer(result)
  if (stored !== undefined) return { ...stored, ...base }
  const own = new Headers({ 'content-type': 'application/json' })
  const replayed = headers.get('idempotent-replayed')
  if (replayed !== null) own.set('idempotent-replayed', replayed)
  return { status: 200, headers: own, body: jsonBytes(result), ...base }
}

function storedAnswer(result: unknown): Pick<Answer, 'status' | 'headers' | 'body'> | undefined {
  if (typeof result !== 'object' || result === null) return undefined
  const { status, headers, body, body_base64: base64 } = result as Readonly<Record<string, unknown>>
  if (typeof status !== 'number' || !Number.isInteger(status) || status < 200 || status > 599) return undefined
  if (typeof headers !== 'object' || headers === null) return undefined
  const bytes =
    typeof base64 === 'string' ? fromBase64(base64) : body === undefined ? new Uint8Array(0) : jsonBytes(body)
  try {
    if (bytes === undefined) return undefined
    // oxlint-disable-next-line typescript/no-unnecessary-type-assertion -- The types of a browser need it.
    return { status, headers: new Headers(headers as Record<string, string>), body: bytes }
  } catch {
    return undefined
  }
}

function jsonBytes(value: unknown): Uint8Array<ArrayBuffer> {
  return new TextEncoder().encode(JSON.stringify(value))
}
