/**
 * Thrown success: several frameworks end a handler that has succeeded by throwing its response, usually a redirect.
 *
 * @module
 */

import { inOwnWords } from './error-name.ts'
import { isError } from './unknown-values.ts'

/** `redirect()` and `permanentRedirect()` of Next.js. The address may contain semicolons, and version 13 has no status. */
const NEXT_REDIRECT = /^NEXT_REDIRECT;(?:push|replace);(.*?);(\d{3}|true|false);?$/s

/** Whether a framework would show this thrown value as a success. */
export function isThrownSuccess(thrown: unknown): boolean {
  return responseOfThrown(thrown) !== undefined
}

/** The response that a thrown value stands for, if its status is below 400. A redirect of TanStack Router may lack its address. */
export function responseOfThrown(thrown: unknown): Response | undefined {
  try {
    return typeof thrown === 'object' && thrown !== null ? responseOf(thrown) : undefined
  } catch {
    // A thrown value may itself throw when it is read.
    return undefined
  }
}

function responseOf(thrown: object): Response | undefined {
  // React Router, Remix, TanStack Start and SolidStart. A response with a URL comes from `fetch`, and is thrown as a failure.
  if (thrown instanceof Response)
    return thrown.status < 400 && thrown.url === '' && thrown.status >= 200 ? thrown : undefined
  const { digest, status, location } = thrown as Record<string, unknown>
  const [, address, code] = (typeof digest === 'string' && NEXT_REDIRECT.exec(digest)) || []
  if (address !== undefined) return redirectTo(address, Number(code) || (code === 'true' ? 308 : 307))
  // SvelteKit. The errors of HTTP clients can have these members too.
  const isRedirect = !isError(thrown) && typeof status === 'number' && status >= 300 && status < 400
  return isRedirect && typeof location === 'string' ? redirectTo(location, status) : undefined
}

/** It has no `cause`, because Next.js would find the redirect there and follow it. */
export function redirectAfterRollback(): TypeError {
  const cause = 'The callback threw a redirect, so its writes were rolled back, and the redirect was not sent'
  return inOwnWords(new TypeError(`${cause}. Return from the callback, and call redirect() after the transaction`))
}

function redirectTo(address: string, status: number): Response {
  const location = address.replace(/[^\x20-\x7e]+/g, (others) => encodeURI(others.toWellFormed()))
  return new Response(null, { status, headers: { location } })
}
