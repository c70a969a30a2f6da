/**
 * Stored error texts. A summary never holds the message of an error, but its name, its code and the words of a broker or a provider
 * may still quote users' data. The details after it are left out of every list, and only an audited read returns them.
 *
 * The store copies these texts into histories and the audit log, so they are not bound to a row.
 *
 * @module
 */

import { DETAILS_PLACE, encryptedDetails } from '../../encryption/error-details.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { decryptText, encryptText, hasKeyOf, isEncrypted, keyNameOf, opens } from '../../encryption/text.ts'
import { bareCallReason } from '../../shared/call-reasons.ts'
import { ERRORS } from '../../shared/errors.ts'
import { bareRefusal } from '../../shared/refused-reason.ts'
import { compensatedFailureIn, isFinalFailureReason } from '../../shared/rethrown-failure-reasons.ts'
import { detailsIn, failureText, summaryIn } from '../stored/failure-text.ts'

const PLACE = 'error'
/** The store keeps 500 characters of a job's reason. Encrypted, this many bytes fit. */
const REASON_BYTES_MAX = 300
/** The members in which stores return error texts. */
const MEMBERS: ReadonlySet<string> = new Set(['reason', 'detail', 'error', 'lastError', 'history'])
const INSIDE_JSON = /"(encrypted:[\w+/=]+)"/g

/** The codes of this package stay readable: statements compare them. */
export function encryptedError(text: string, ring: KeyRing): string {
  const [summary, details] = [summaryIn(text), detailsIn(text)]
  return failureText(
    Object.hasOwn(ERRORS, summary) ? summary : encryptText(summary, PLACE, ring),
    details && encryptedDetails(details, ring),
  )
}

/** The details in a stored text. The caller must write the audit. */
export function revealedDetails(text: string | null | undefined, ring: KeyRing | undefined): string | undefined {
  const details = detailsIn(text)
  return details && opened(details, DETAILS_PLACE, ring)
}

export function encryptedReason(reason: string, ring: KeyRing): string {
  // A process without the keys has to keep refused work out of a bulk redrive.
  const bare = bareRefusal(reason) ?? bareCallReason(reason)
  const compensated = compensatedFailureIn(reason)
  if (bare !== undefined) return bare + (compensated ?? '')
  if (isFinalFailureReason(reason) || compensated !== undefined) return reason
  // A character that is cut in two would grow to the three bytes of U+FFFD.
  return encryptedError(
    Buffer.from(reason)
      .toString('utf8', 0, REASON_BYTES_MAX)
      .replace(/\ufffd$/, ''),
    ring,
  )
}

/** A copy of what the store has listed, with its error texts decrypted. Without the key, a text names that key. */
export function withReadableErrors<Value>(value: Value, ring: KeyRing | undefined): Value {
  return walk(value, ring, false) as Value
}

function walk(value: unknown, ring: KeyRing | undefined, isError: boolean): unknown {
  if (typeof value === 'string') return isError ? readableError(value, ring) : value
  if (Array.isArray(value)) return value.map((item) => walk(item, ring, isError))
  if (typeof value !== 'object' || value === null || Object.getPrototypeOf(value) !== Object.prototype) return value
  // The descriptors include a `toJSON` that is not enumerable.
  const members: PropertyDescriptorMap = Object.getOwnPropertyDescriptors(value)
  for (const [name, member] of Object.entries(value)) {
    members[name] = {
      value: walk(member, ring, MEMBERS.has(name)),
      enumerable: true,
      writable: true,
      configurable: true,
    }
  }
  return Object.create(Object.prototype, members)
}

export function readableError(stored: string, ring: KeyRing | undefined): string {
  const text = summaryIn(stored)
  if (!text.startsWith('{')) return opened(text, PLACE, ring)
  return text.replace(INSIDE_JSON, (_, one: string) => JSON.stringify(opened(one, PLACE, ring)))
}

function opened(text: string, place: string, ring: KeyRing | undefined): string {
  if (!isEncrypted(text)) return text
  if (ring === undefined || !hasKeyOf(text, ring)) return `(encrypted with ${keyNameOf(text)})`
  return opens(text, place, ring) ? (decryptText(text, place, ring) ?? '') : '(cannot be decrypted)'
}
