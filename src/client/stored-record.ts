/**
 * The stored form of an operation: versioned text with a checksum.
 *
 * An entry that cannot be read in full is reported and left in place. It is never sent, because half an entry would
 * make another payload or another request.
 *
 * @module
 */

import { checksum, fromBase64 } from './base64.ts'
import { type HeaderPairs, unfrozen } from './headers.ts'
import { isKey } from './key.ts'
import type { UnknownReason } from './result.ts'

/** One operation with all that an attempt needs, except credentials. */
export interface OperationRecord {
  readonly key: string
  readonly method: string
  /** Absolute. */
  readonly url: string
  readonly headers: HeaderPairs
  readonly body: Uint8Array<ArrayBuffer> | null
  readonly credentials: 'omit' | 'same-origin' | 'include'
  readonly quotedKey: boolean
  readonly label: string | null
  /** For whom it is sent; null = its page or process has no users, or it was stored by a release without owners. */
  readonly owner: string | null
  readonly createdAt: number
  readonly lifetimeMs: number
  /** Times it was sent, or was about to be. */
  readonly attempts: number
  /** An attempt may have done it, and its answer is not known. */
  readonly unanswered: boolean
  readonly firstSentAt: number | null
  /** The service asked for no retry before this time. */
  readonly notBeforeAt: number | null
  readonly unknown: UnknownReason | null
}

/**
 * - `foreign`: the entry was not written by this package.
 * - `newer`: a later release wrote it.
 * - `damaged`: it is incomplete.
 * - `origin`: it is for a server that is not in `origins`.
 */
export type UnreadableReason = 'foreign' | 'newer' | 'damaged' | 'origin'

const FORMAT = 'effectively-once/operation'
const VERSION = 1
const METHODS = new Set(['POST', 'PUT', 'PATCH', 'DELETE'])
const CREDENTIALS = new Set<unknown>(['omit', 'same-origin', 'include'])
const UNKNOWN = new Set<unknown>([
  'outcome-unknown',
  'result-unavailable',
  'parked',
  'key-expired',
  'lifetime',
  'redirect',
])

/** Methods that change something; the others need no key. */
export const isMethod = (value: unknown): boolean => typeof value === 'string' && METHODS.has(value)

export function encodeRecord(record: OperationRecord): string {
  const operation = JSON.stringify({ ...record, body: record.body?.toBase64() ?? null })
  return `{"format":"${FORMAT}","version":${VERSION},"check":"${checksum(operation)}","operation":${operation}}`
}

/** @param key - The key under which the entry was found. An entry that contains another key was moved or copied. */
export function decodeRecord(key: string, text: string): OperationRecord | UnreadableReason {
  const outer = parsed(text)
  if (outer === undefined) return text.includes(`"${FORMAT}"`) ? 'damaged' : 'foreign'
  if (outer['format'] !== FORMAT || typeof outer['version'] !== 'number') return 'foreign'
  if (outer['version'] > VERSION) return 'newer'
  const given = outer['operation']
  if (!isObject(given) || outer['check'] !== checksum(JSON.stringify(given)) || given['key'] !== key) return 'damaged'
  return recordOf(given) ?? 'damaged'
}

function recordOf(given: Readonly<Record<string, unknown>>): OperationRecord | undefined {
  const { key, method, url, headers, credentials, quotedKey, label, createdAt, lifetimeMs, attempts } = given
  // Entries of the first release have neither `owner` nor `unanswered`.
  const { firstSentAt, notBeforeAt, unknown, owner = null, unanswered = Number(attempts) > 0 } = given
  const body = given['body'] === null ? null : typeof given['body'] === 'string' ? fromBase64(given['body']) : undefined
  const whole =
    isKey(key) &&
    isMethod(method) &&
    isHttpUrl(url) &&
    isHeaders(headers) &&
    body !== undefined &&
    CREDENTIALS.has(credentials) &&
    typeof quotedKey === 'boolean' &&
    (label === null || typeof label === 'string') &&
    (owner === null || typeof owner === 'string') &&
    typeof unanswered === 'boolean' &&
    [createdAt, lifetimeMs, attempts].every((value) => Number.isFinite(value)) &&
    [firstSentAt, notBeforeAt].every((value) => value === null || Number.isFinite(value)) &&
    (unknown === null || UNKNOWN.has(unknown))
  if (!whole) return undefined
  return {
    key,
    method: method as string,
    url,
    headers,
    body,
    credentials: credentials as OperationRecord['credentials'],
    quotedKey,
    label,
    owner,
    createdAt: createdAt as number,
    lifetimeMs: lifetimeMs as number,
    attempts: attempts as number,
    unanswered,
    firstSentAt: firstSentAt as number | null,
    notBeforeAt: notBeforeAt as number | null,
    unknown: unknown as UnknownReason | null,
  }
}

/** Whether two records are the same request of the same owner. Members that change between attempts are ignored. */
export function sameRequest(a: OperationRecord, b: OperationRecord): boolean {
  return requestText(a) === requestText(b) && (a.owner === b.owner || a.owner === null || b.owner === null)
}

function requestText({ key, method, url, headers, body, credentials, quotedKey }: OperationRecord): string {
  return JSON.stringify([key, method, url, headers, body?.toBase64() ?? null, credentials, quotedKey])
}

function parsed(text: string): Readonly<Record<string, unknown>> | undefined {
  try {
    const value: unknown = JSON.parse(text)
    return isObject(value) ? value : undefined
  } catch {
    return undefined
  }
}

function isObject(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value)
}

function isHttpUrl(value: unknown): value is string {
  if (typeof value !== 'string') return false
  try {
    return /^https?:$/.test(new URL(value).protocol)
  } catch {
    return false
  }
}

function isHeaders(value: unknown): value is HeaderPairs {
  if (!Array.isArray(value)) return false
  const pairs = value as readonly unknown[]
  const whole = pairs.every(
    (pair) => Array.isArray(pair) && pair.length === 2 && pair.every((part) => typeof part === 'string'),
  )
  if (!whole || (pairs as HeaderPairs).some(([name]) => unfrozen(name) !== undefined)) return false
  try {
    return new Headers(pairs as [string, string][]) instanceof Headers
  } catch {
    return false
  }
}
