/**
 * Schema registry outage: whether a rejection of `decode` is about its schema registry and not about the body.
 *
 * A wrong answer loses no message: it waits for an operator's fix, or goes to quarantine with its bytes after `attemptsMax`.
 *
 * @module
 */

const CAUSES_DEPTH_MAX = 4
/** The registry has answered, and does not know the schema that the body names. */
const NOT_FOUND = 404
const NAMES = /^(TimeoutError|AbortError|CredentialsProviderError)$/
/** Some clients keep only the words of the error that they wrap. */
const NETWORK =
  /\b(ECONN[A-Z]+|E(HOST|NET)[A-Z]+|ETIMEDOUT|ENOTFOUND|EAI_AGAIN|EPIPE|UND_ERR_\w+|\w*CERT_\w+|fetch failed|socket hang up)\b/
const STATUS_IN_WORDS = /\bstatus code (\d{3})\b/

/** Every status but 404 counts, because kafkajs's client reports a refused connection as 400 (confluent-schema-registry#306). */
export function isOutage(error: unknown, depth = 0): boolean {
  if (typeof error !== 'object' || error === null || depth > CAUSES_DEPTH_MAX) return false
  const { name, code, message, syscall, cause, status, statusCode, response, $metadata } = error as Failed
  const words = [code, message].filter((part) => typeof part === 'string').join(' ')
  const answered = [status, statusCode, response?.status, $metadata?.httpStatusCode, STATUS_IN_WORDS.exec(words)?.[1]]
    .map(Number)
    .find((one) => one >= 400)
  if (answered !== undefined) return answered !== NOT_FOUND
  return syscall !== undefined || NAMES.test(String(name)) || NETWORK.test(words) || isOutage(cause, depth + 1)
}

/** The members by which Node.js, fetch, axios and the SDKs of AWS and Azure describe a failed request. */
interface Failed extends Partial<Record<'name' | 'code' | 'message' | 'syscall' | 'cause', unknown>> {
  readonly status?: unknown
  readonly statusCode?: unknown
  readonly response?: { readonly status?: unknown } | null
  readonly $metadata?: { readonly httpStatusCode?: unknown } | null
}
