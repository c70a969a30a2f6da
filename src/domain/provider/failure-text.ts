/**
 * Failure text: a provider's failure as text for a log.
 *
 * Providers quote the API key and the request in their messages. So a message is shown only up to its first word that is
 * not in a fixed vocabulary.
 *
 * @module
 */

import { withoutData } from '../../shared/error-name.ts'
import { causeOf, wordsOf } from '../../shared/error-text.ts'
import { ERRORS, isOnceError, type OnceError } from '../../shared/errors.ts'
import { isError } from '../../shared/unknown-values.ts'
import { answerOf } from './answer-in-error.ts'
import { codesIn, readBody } from './body-error-codes.ts'
import { codeOf, NO_RESPONSE } from './network-failure.ts'
import type { ProviderProfile } from './profile.ts'
import { smtpFailureOf } from './smtp-failure.ts'

const CODES_MAX = 3
const CODE = /^[\w.:#-]{1,64}$/
const MESSAGES_AT = ['error.message', 'message', 'error_description', 'errors.*.message', 'errors.*.detail', 'error']
const WORDS_MAX = 20
/** A message may quote a whole body, and `withoutData` takes quadratic time on some. */
const CHARS_MAX = 2_000
const VOCABULARY: ReadonlySet<string> = new Set(
  `a access account an api authentication authorization bad been client credentials denied did disabled does down error
  exceeded expired failed for forbidden found gateway has have header incorrect insufficient internal invalid is key limit
  maintenance many missing no not or overloaded parameter permission permissions provide provided quota rate request
  requests required revoked scope server service signature suspended temporarily the this timeout token too unauthorized
  unavailable unknown valid wrong you your
  address already be cannot closed configured connect connection could customer database email empty exist exists fetch file
  function json login mail must null of order out payment properties read refused rejected send smtp timed to undefined
  unexpected user was`.split(/\s+/),
)

/** For example `HTTP 401 invalid_request_error, "Invalid API Key provided ..."`. */
export function failureText(profile: ProviderProfile, error: unknown): string {
  if (isOnceError(error)) return withoutRetry(error)
  const answer = answerOf(error)
  if (answer === undefined) return withoutAnswer(error)
  const body = readBody(answer.body)
  const head = statusAndCodes(answer.status, codesIn(body, profile.codesAt))
  const words = harmlessStart(typeof body === 'string' ? body : (codesIn(body, MESSAGES_AT)[0] ?? ''))
  return words === '' ? head : `${head}, "${words}"`
}

/** `wordsOf` would show a status that the client has invented, also the 0 of a failed connection. */
function withoutAnswer(error: unknown): string {
  const reply = smtpFailureOf(error)?.code
  if (reply !== undefined) return reply.replace('_', ' ')
  const [code, words] = [codeOf(error), wordsOf(error)]
  if (words !== undefined && !words.startsWith('HTTP ')) return words
  if (code === NO_RESPONSE || words === 'HTTP 0') return 'no response came'
  return (words && code) ?? words ?? causeOf(error)
}

/** The cause of an error of the application, with the harmless start of its message. */
export function thrownWords(error: unknown): string {
  const cause = causeOf(error)
  try {
    if (
      !isError(error) ||
      cause.includes(withoutData(error.message.slice(0, CHARS_MAX))) ||
      wordsOf(error) !== undefined
    )
      return cause
    const words = harmlessStart(error.message)
    return words === '' ? cause : `${cause}, "${words}"`
  } catch {
    return cause
  }
}

export function statusAndCodes(status: number | null, codes: readonly string[]): string {
  const shown = [...new Set(codes)].filter((code) => CODE.test(code)).slice(0, CODES_MAX)
  return (status === null ? shown : [`HTTP ${status}`, ...shown]).join(' ')
}

/** The usual hint of a retryable error advises a retry with the same key, and a provider may take no keys. */
function withoutRetry({ message, hint, code, retryable }: OnceError): string {
  return retryable && hint === ERRORS[code].hint ? message.replace(` ${hint}`, '') : message
}

function harmlessStart(message: string): string {
  const words = message.slice(0, CHARS_MAX).trim().split(/\s+/, WORDS_MAX)
  const end = words.findIndex((word) => !isHarmless(word))
  if (end === -1) return words.join(' ')
  return end === 0 ? '' : `${words.slice(0, end).join(' ')} ...`
}

function isHarmless(word: string): boolean {
  const parts = word
    .toLowerCase()
    .replace(/[.,:]$/, '')
    .split('_')
  return parts.every((part) => VOCABULARY.has(part))
}
