/**
 * Read header: one header of a request, on both kinds of host.
 *
 * @module
 */

import { isFetchHeaders, type RequestHeaders } from '../../fingerprint/request.ts'

/** @param name - Lower case. */
export function requestHeader(headers: RequestHeaders, name: string): string | undefined {
  if (isFetchHeaders(headers)) return headers.get(name) ?? undefined
  for (const [known, value] of Symbol.iterator in headers ? headers : Object.entries(headers)) {
    if (known.toLowerCase() === name && value !== undefined) return String(value)
  }
  return undefined
}
