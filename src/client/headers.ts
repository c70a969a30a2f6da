/**
 * Which headers are frozen with the operation, and which may differ between attempts.
 *
 * Credentials expire and must not be stored, so they are requested before each attempt. Every header that can change
 * the meaning of the request is frozen.
 *
 * @module
 */

/** Pairs in the order given, names in lower case. */
export type HeaderPairs = readonly (readonly [name: string, value: string])[]

/** Headers as `fetch` takes them. */
export type GivenHeaders =
  Readonly<Record<string, string>> | readonly (readonly [name: string, value: string])[] | Headers

/** Refused where they would be stored: credentials. */
const SECRET = new Set(['authorization', 'proxy-authorization', 'cookie', 'dpop'])
/**
 * Sent by the page or process that was given them, and never stored: names that usually hold a credential, such as
 * `x-api-key`, `x-auth-token`, `private-token`, `x-amz-security-token`. No list of them is complete.
 */
const USUALLY_SECRET =
  /(?:(?:api|app|access|auth|master|private|secret|subscription|functions)[-_]?key|token|secret|password|(?:^|[-_])(?:jwt|bearer|passwd|passcode|pin|otp|credentials?|session|session[-_]?id|sid|auth|authorization|authentication))$/
/** Made by us from the key and the body. */
const OURS = new Set(['idempotency-key', 'content-length', 'transfer-encoding', 'host'])
/** These define how the body is read, so they are part of the payload. */
const MEANING = new Set(['content-type', 'content-encoding', 'content-language'])

/** The headers of an operation: those that are stored with it, and those that only this page or process knows. */
export interface SplitHeaders {
  readonly stored: HeaderPairs
  readonly unstored: HeaderPairs
}

/** @throws {TypeError} for names that may not be frozen and for values that are not headers. */
export function splitHeaders(given: GivenHeaders): SplitHeaders {
  const pairs = pairsOf(given, 'headers')
  for (const [name] of pairs) {
    const reason = unfrozen(name)
    if (reason !== undefined) throw new TypeError(`createOperation: headers.${name} ${reason}`)
  }
  return {
    stored: pairs.filter(([name]) => !USUALLY_SECRET.test(name)),
    unstored: pairs.filter(([name]) => USUALLY_SECRET.test(name)),
  }
}

/** The frozen headers with the type of the body, unless they name one. */
export function withContentType(pairs: HeaderPairs, contentType: string | null): HeaderPairs {
  if (contentType === null || pairs.some(([name]) => name === 'content-type')) return pairs
  return [...pairs, ['content-type', contentType]]
}

/** Why a header may not be part of an operation; undefined if it may. */
export function unfrozen(name: string): string | undefined {
  if (SECRET.has(name)) return 'is a credential and is not stored; give it by attemptHeaders'
  if (OURS.has(name)) return 'is set by the client'
  return undefined
}

/** The headers of one attempt. @throws {TypeError} `attemptHeaders` would change the meaning of the request. */
export function headersOfAttempt(frozen: HeaderPairs, keyValue: string, extra: GivenHeaders): Headers {
  const all = new Headers(frozen.map(([name, value]): [string, string] => [name, value]))
  for (const [name, value] of pairsOf(extra, 'attemptHeaders')) {
    if (all.has(name) || OURS.has(name) || MEANING.has(name)) {
      throw new TypeError(`attemptHeaders: ${name} belongs to the operation and cannot differ between attempts`)
    }
    all.set(name, value)
  }
  all.set('idempotency-key', keyValue)
  return all
}

/** @throws {TypeError} naming the header, never its value. */
export function pairsOf(given: GivenHeaders, option: string): HeaderPairs {
  const isList = typeof given === 'object' && given !== null && Symbol.iterator in given
  if (typeof given !== 'object' || given === null) throw new TypeError(`${option} must be an object of headers`)
  const missing = isList ? undefined : Object.entries(given).find(([, value]) => value === undefined || value === null)
  if (missing !== undefined) throw new TypeError(`${option}.${missing[0]} has no value`)
  try {
    return [...new Headers(given as Record<string, string>)]
  } catch (error) {
    throw new TypeError(`${option} contains an invalid header: ${String(error)}`, { cause: error })
  }
}
