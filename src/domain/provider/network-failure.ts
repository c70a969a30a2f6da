/**
 * Network failure: what an error without a response shows about the request. Pure.
 *
 * Only a failure before the request could leave is certain: of the name lookup, the connection or the certificate. A time-out or a
 * reset afterwards says nothing.
 *
 * @module
 */

import { isOnceError } from '../../shared/errors.ts'
import { isError, memberOf } from '../../shared/unknown-values.ts'
import { chainOf, textAt } from './error-members.ts'

/** Stands for the code of a failed connection whose client has dropped the cause. */
export const NO_RESPONSE = 'NO_RESPONSE'

/** Codes of Node.js, undici and `signedPost` that arise before anything of the request is sent, whatever the system call. */
const NOT_SENT: ReadonlySet<string> = new Set([
  'PRIVATE_ADDRESS',
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EAI_FAIL',
  'EAI_NODATA',
  'EAI_NONAME',
  'UND_ERR_CONNECT_TIMEOUT',
  'ERR_TLS_CERT_ALTNAME_INVALID',
  'CERT_HAS_EXPIRED',
  'CERT_NOT_YET_VALID',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
])
/** Further codes of the network, which an open connection can fail with as well. */
const BROKEN =
  /^(E(CONN|HOST|NET)[A-Z]+|E(PIPE|PROTO|SOCKET|TIMEDOUT|ADDRNOTAVAIL)|UND_ERR_(INFO|SOCKET|[A-Z]+_TIMEOUT)|ERR_(NETWORK|STREAM_PREMATURE_CLOSE|HTTP2_(ERROR|(GOAWAY|INVALID)_SESSION|SESSION_ERROR|STREAM_(CANCEL|ERROR))|SSL_\w+))$/
/** The resolver of `node:dns` has calls such as `queryA`. */
const BEFORE_SENDING = /^(connect|getaddrinfo|query[A-Z]\w*)$/
/** How Node.js words those failures. */
const WORDED = /\b(connect|getaddrinfo) E[A-Z_]{3,}\b/
/** The server has not processed such a stream (RFC 9113, section 8.7). */
const REFUSED_STREAM = 'Stream closed with error code NGHTTP2_REFUSED_STREAM'
/** `fetch` fails with these too, but no wait mends them. */
const MISUSE = /^(UND_)?ERR_(INVALID|NOT_SUPPORTED|REQ_)/
const CODE = /^[A-Z][A-Z0-9_]{2,63}$/

export function isNetworkCode(code: string | undefined): boolean {
  return code !== undefined && (code === NO_RESPONSE || NOT_SENT.has(code) || BROKEN.test(code))
}

/** The code of its cause differs with the protocol and the version of Node.js. */
export function isFailedFetch(thrown: unknown): boolean {
  return chainOf(thrown).some(isOfFetch) && !MISUSE.test(codeOf(thrown) ?? '')
}

/** The outermost code in the chain. */
export function codeOf(thrown: unknown): string | undefined {
  const chain = chainOf(thrown)
  return chain.map(codeAt).find((code) => code !== undefined) ?? (chain.some(hasNoResponse) ? NO_RESPONSE : undefined)
}

/**
 * Whether a status without headers stands for a failure of the network. A server may quote such a failure in a real response, so only
 * two signs count: a wrapped error, which no parsed body holds, and a 400 whose whole message is the code.
 */
export function isInventedStatus(thrown: unknown, status: number): boolean {
  const [, ...wrapped] = chainOf(thrown)
  const hasWrapped = wrapped.some((error) => isError(error) && isNetworkCode(codeAt(error)))
  return hasWrapped || (status === 400 && codeInMessage(thrown) !== undefined)
}

/** Whether the client's last attempt has sent nothing. */
export function neverSent(thrown: unknown): boolean {
  // Any other text may quote a server that has failed to connect elsewhere.
  let isOfNetwork = false
  for (const error of chainOf(thrown)) {
    // The reason of our own abort may wrap a failed connection to the database.
    if (isOnceError(error)) return false
    const attempts = memberOf(error, 'errors')
    // One error for each address that was tried. Square's SDK has a placeholder there, beside the cause.
    if (Array.isArray(attempts) && attempts.length > 0 && memberOf(error, 'name') !== 'SquareError')
      return attempts.every(neverSent)
    const code = codeAt(error)
    isOfNetwork ||= isNetworkCode(code) || hasNoResponse(error)
    if (NOT_SENT.has(code ?? '') || BEFORE_SENDING.test(textAt(error, 'syscall'))) return true
    if (textAt(error, 'message') === REFUSED_STREAM) return true
    if (isOfNetwork && ['message', 'details'].some((name) => WORDED.test(textAt(error, name)))) return true
    if (memberOf(error, 'syscall') !== undefined) return false
  }
  return false
}

/** Status 0 is the convention of `fetch`. A client that returns its errors may have only this name for them. */
function hasNoResponse(error: object): boolean {
  const status = memberOf(error, 'status') ?? memberOf(error, 'statusCode') ?? memberOf(error, 'meta', 'statusCode')
  return status === 0 || isOfFetch(error) || memberOf(error, 'name') === 'application_error'
}

/** `fetch` has one message for a broken connection, and one for a broken body. Supabase puts the error's name before it. */
function isOfFetch(error: object): boolean {
  return /^(TypeError: )?(fetch failed|terminated)$/.test(textAt(error, 'message'))
}

/** A DOMException has a number there. */
function codeAt(error: unknown): string | undefined {
  const code = textAt(error, 'code')
  return CODE.test(code) ? code : codeInMessage(error)
}

function codeInMessage(error: unknown): string | undefined {
  const message = textAt(error, 'message')
  return isNetworkCode(message) || message === 'ERR_CANCELED' ? message : undefined
}
