/**
 * Client response: the response object of an HTTP client such as axios, and the part of it that may be stored. Pure.
 *
 * Responses and errors of clients hold their request, with its credentials, and often a socket, which is no JSON.
 *
 * @module
 */

import { isError } from '../../shared/unknown-values.ts'
import { objectAt, readMember, statusAt } from '../provider/error-members.ts'
import { isFetched } from '../provider/fetch-response.ts'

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

/**
 * The members of a response or an error, without its request; undefined for any other value. Generated SDKs return theirs as plain data.
 *
 * @param json - The value after its `toJSON`.
 */
export function withoutRequest(value: unknown, json: object, isResult: boolean): object | undefined {
  const isResponse = isResult
    ? looksLikeResponse(value) || readMember(value, 'ok') === false
    : statusOfResponse(value) !== undefined
  if (!isResponse && !isError(value)) return undefined
  if (isFetched(value)) return { ok: value.ok, status: value.status }
  if (Symbol.asyncIterator in json) {
    const { statusCode, statusMessage, headers, body } = json as Record<string, unknown>
    return { statusCode, statusMessage, headers, body }
  }
  return Object.fromEntries(Object.entries(json).filter(([name, part]) => !holdsRequest(name, part)))
}

export function holdsRequest(name: string, value: unknown): boolean {
  return OF_REQUEST.has(name) && (isInstance(value) || readMember(value, 'headers') !== undefined)
}

function looksLikeResponse(value: unknown): boolean {
  return statusAt(value, 'status', 'statusCode') !== undefined && objectAt(value, 'headers') !== undefined
}

/** By the length of its chain of prototypes, which holds for other realms too. */
export function isInstance(value: unknown): boolean {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return false
  const prototype = Object.getPrototypeOf(value) as object | null
  return prototype !== null && Object.getPrototypeOf(prototype) !== null
}
