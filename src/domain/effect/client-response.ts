/**
 * Client response: the response object of an HTTP client such as axios, and the part of a result that may be stored. Pure.
 *
 * Responses and errors of clients hold their request, with its credentials, and often a socket, which is no JSON.
 *
 * @module
 */

import { memberOf } from '../../shared/unknown-values.ts'
import { isError, objectAt, statusAt } from '../provider/error-members.ts'

/** The members in which clients keep the request. */
const OF_REQUEST: ReadonlySet<string> = new Set(['config', 'options', 'req', 'request'])

/**
 * The status of a client's response; undefined for any other value. Plain data can have the same members, such as a provider's log of a
 * webhook, so a response must hold an object of its client.
 */
export function statusOfResponse(value: unknown): number | undefined {
  if (!looksLikeResponse(value)) return undefined
  const parts = [value, ...['headers', 'request', 'body'].map((name) => objectAt(value, name))]
  return parts.some(isInstance) ? statusAt(value, 'status', 'statusCode') : undefined
}

/** As `JSON.stringify`, without the requests of responses and errors. Generated SDKs return theirs as plain data. */
export function jsonWithoutRequests(result: unknown): string | undefined {
  return JSON.stringify(result, function (this: object, name: string, json: unknown) {
    if (typeof json !== 'object' || json === null) return json
    // `json` has passed through the value's `toJSON`.
    const value: unknown = Reflect.get(this, name)
    const isResponse =
      value === result
        ? looksLikeResponse(value) || memberOf(value, 'ok') === false
        : statusOfResponse(value) !== undefined
    if (!isResponse && !isError(value)) return json
    if (Symbol.asyncIterator in json) {
      const { statusCode, statusMessage, headers, body } = json as Record<string, unknown>
      return { statusCode, statusMessage, headers, body }
    }
    return Object.fromEntries(Object.entries(json).filter(([one, part]) => !(OF_REQUEST.has(one) && isRequest(part))))
  })
}

function looksLikeResponse(value: unknown): boolean {
  return statusAt(value, 'status', 'statusCode') !== undefined && objectAt(value, 'headers') !== undefined
}

function isRequest(value: unknown): boolean {
  return isInstance(value) || memberOf(value, 'headers') !== undefined
}

/** By the length of its chain of prototypes, which holds for other realms too. */
function isInstance(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  const prototype = Object.getPrototypeOf(value) as object | null
  return prototype !== null && Object.getPrototypeOf(prototype) !== null
}
