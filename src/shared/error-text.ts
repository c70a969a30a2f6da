/**
 * Error text: an error as text for a log. It has the words of the database or the network if those cannot quote data, and the
 * status and code of a provider's answer. Any other message may quote a payload, so only the error's name and place appear.
 *
 * @module
 */

import { describeError, withoutData } from './error-name.ts'
import { isOnceError } from './errors.ts'

const CAUSES_DEPTH_MAX = 4
/** Classes of SQLSTATE whose messages name objects and settings. A syntax error (42601) quotes the statement. */
const WITHOUT_DATA = /^(?!42601)(08|23|25|28|3D|3F|40|42|53|54|55|57|58)[0-9A-Z]{3}$/
const NETWORK_CALLS = /^(connect|getaddrinfo|read|write)$/
/** By the code in the cause of a failed `fetch`. These errors have no `syscall`. */
const FETCH_WORDS: ReadonlyMap<unknown, string> = new Map([
  ['UND_ERR_SOCKET', 'the connection was closed before the answer was complete'],
  ['UND_ERR_CONNECT_TIMEOUT', 'no connection could be opened in time'],
  ['UND_ERR_HEADERS_TIMEOUT', 'no answer came in time'],
  ['UND_ERR_BODY_TIMEOUT', 'the body of the answer did not come in time'],
])
const CONSTANT = /^[A-Z][A-Z0-9_]{2,63}$/
/** By SQLSTATE: the causes that no change of the code mends. */
const STEPS: ReadonlyMap<unknown, string> = new Map([
  ['53100', 'Free space on the disk of the database server'],
  ['42501', 'GRANT that right to the role of the application, or check its row security policies'],
])

/** For example `error 42P01: relation "orders" does not exist`. Never throws. */
export function causeOf(error: unknown): string {
  try {
    if (isOnceError(error)) return withoutData(error.message)
    const words = wordsOf(error)
    const cause = describeError(error) + (words === undefined ? wrappedCode(error) : `: ${words}`)
    const step = stepOf(error)
    return step === undefined ? cause : `${cause}. ${step}`
  } catch {
    return 'an error that cannot be read'
  }
}

/** The harmless words of `error` or of an error that it wraps, as `fetch` and database libraries do. */
export function wordsOf(error: unknown, depth = 0): string | undefined {
  if (typeof error !== 'object' || error === null || depth > CAUSES_DEPTH_MAX) return undefined
  const { message, code, routine, syscall, status, statusCode, cause, errors } = error as Record<string, unknown>
  // A function of the application can raise any text under any SQLSTATE.
  const isDatabase = typeof routine === 'string' && routine !== 'exec_stmt_raise' && WITHOUT_DATA.test(String(code))
  if (isDatabase || NETWORK_CALLS.test(String(syscall))) return String(message)
  const answered = status ?? statusCode
  if (typeof answered === 'number') return `HTTP ${answered}`
  return FETCH_WORDS.get(code) ?? wordsOf(cause ?? (Array.isArray(errors) ? errors[0] : undefined), depth + 1)
}

/** `fetch` throws a plain TypeError for every failure. Only the code of its cause names the certificate or the socket. */
function wrappedCode(error: unknown): string {
  const code = (error as { cause?: { code?: unknown } } | null | undefined)?.cause?.code
  return typeof code === 'string' && CONSTANT.test(code) ? ` (${code})` : ''
}

function stepOf(error: unknown, depth = 0): string | undefined {
  if (typeof error !== 'object' || error === null || depth > CAUSES_DEPTH_MAX) return undefined
  const { code, cause } = error as Record<string, unknown>
  return STEPS.get(code) ?? stepOf(cause, depth + 1)
}
