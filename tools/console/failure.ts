/**
 * Failure: what the page learns of an error.
 *
 * @module
 */

import { describeError } from '../../src/shared/error-name.ts'
import { isOnceError } from '../../src/shared/errors.ts'
import type { Reporter } from '../../src/shared/reporter.ts'
import { isUnsupportedByStore } from '../../src/shared/unsupported-by-store.ts'
import { StatementError } from '../statement/options.ts'
import { Refusal } from './handler-types.ts'
import type { Failure } from './protocol.ts'

export const STATUS: Readonly<Record<Failure['kind'], number>> = {
  invalid: 400,
  forbidden: 403,
  absent: 404,
  failed: 500,
  unavailable: 503,
}

const DAMAGED = 'The link may have been cut off. Start again from the menu or the search.'

export function failureOf(error: unknown, reporter: Reporter): Failure {
  if (error instanceof Refusal) return { kind: error.kind, message: error.message }
  if (isUnsupportedByStore(error)) return { kind: 'absent', message: forPage(error.message) }
  if (error instanceof StatementError) return { kind: 'invalid', message: error.message, option: error.place.option }
  // The message ends with the next step, such as `migrate` or a grant, and quotes no secret.
  if (isOnceError(error)) {
    const isAway = error.code === 'STORE_UNAVAILABLE' || error.code === 'TOO_BUSY'
    return { kind: isAway ? 'unavailable' : 'failed', message: error.message }
  }
  // A TypeError with a code comes from Node.js or a driver, and may quote an address.
  if (error instanceof TypeError && !('code' in error)) return { kind: 'invalid', message: forPage(error.message) }
  reporter.failed('console-failed', `The console could not answer: ${describeError(error)}.`)
  return { kind: 'failed', message: "The server met an unexpected error. Its log has the warning 'console-failed'." }
}

/** `once.admin` words its errors for programmers, and a person gets them through a link that was cut off or edited. */
function forPage(message: string): string {
  if (/^once\.admin\.\w+ after /.test(message)) return `The place in this list is not valid. ${DAMAGED}`
  if (message.startsWith("an operation's id is a UUID")) return `This is not the id of an operation. ${DAMAGED}`
  const plain = message.replace(/^once\.admin\.\w+(?: on the \w+)?: (.)/, (_, first: string) => first.toUpperCase())
  return plain.replace(/^once\.admin\.\w+ /, 'The link or the input is not valid: ')
}
