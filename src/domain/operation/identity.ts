/**
 * Identity: scope and key name one intent; the record's id is a hash of both.
 *
 * @module
 */

import type { OperationIdentity } from '../../contracts/store/operation/operation-store.ts'
import { hash } from '../../shared/crypto.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { OnceError } from '../../shared/errors.ts'
import { isObjectId, type ObjectIdLike } from '../../shared/object-id.ts'
import { describe } from '../../shared/options.ts'

/**
 * The range in which a key is unique: tenant and kind of operation, for example `['acme', 'orders.create']`. A string
 * is the same as a list with one element.
 */
export type Scope = string | readonly string[]

/**
 * A scope as functions take it. An integer, such as the id of a user, is the same as its decimal digits, and an ObjectId as its hex digits.
 *
 * @remarks
 * A scope with a missing value is refused, and its stored results are not replayed. That is a scope with `undefined` or `[object
 * Object]`, or with a segment that ends in the word `null` or `NaN`; `null-island` passes. A job, an unfinished operation or a
 * stream that is already stored under such a scope goes on.
 */
export type ScopeInput = string | number | bigint | ObjectIdLike | readonly (string | number | bigint | ObjectIdLike)[]

/** Longest key, UTF-8 bytes (B18). */
export const KEY_BYTES_MAX = 255
/** Longest part of a scope, UTF-8 bytes. */
export const SCOPE_PART_BYTES_MAX = 255
/** Most parts of a scope. */
export const SCOPE_PARTS_MAX = 8

/** C0 controls, DEL and C1 controls. For `\p{Cc}` V8 would read Unicode's tables at import. */
const CONTROL = /[^ -~\xa0-\uffff]/

/**
 * Checks scope and key and hashes them: the first 16 bytes of SHA-256 over length-prefixed parts, so that no
 * choice of delimiters makes two operations one. No secret takes part: rotating one must not orphan records.
 *
 * @throws {TypeError} for a scope that is missing or malformed.
 * @throws {OnceError} IDEMPOTENCY_KEY_MISSING, IDEMPOTENCY_KEY_INVALID.
 */
export function identify(scope: ScopeInput, key: string, partition?: string): OperationIdentity {
  const parts = scopeParts(scope)
  checkKey(key)
  if (partition === undefined) return { id: uuidOf(parts, key), scope: JSON.stringify(parts) }
  // No scope has an empty part, so this id equals none without a partition.
  return { id: uuidOf([...parts, '', checkedPartition(partition)], key), scope: JSON.stringify(parts), partition }
}

/** The store checks its own limits. @throws {TypeError} */
export function checkedPartition(partition: unknown): string {
  if (typeof partition === 'string' && partition !== '' && partition.isWellFormed()) return partition
  throw inOwnWords(new TypeError('partition must be a non-empty string without lone surrogates'))
}

/** A number above 2^53 stays a number, and is refused: it may have been rounded to the id of another user. */
export function scopePart(part: unknown): unknown {
  if (isObjectId(part)) return part.toHexString()
  return typeof part === 'bigint' || Number.isSafeInteger(part) ? String(part) : part
}

/** @throws {TypeError} The scope is missing or malformed. */
export function scopeParts(scope: ScopeInput): readonly string[] {
  const parts = Array.isArray(scope) ? scope.map(scopePart) : [scopePart(scope)]
  if (parts.length === 0 || parts.length > SCOPE_PARTS_MAX) {
    throw new TypeError(
      `scope takes a string, an integer or a list of 1 to ${SCOPE_PARTS_MAX} of them, got ${describe(scope)}`,
    )
  }
  for (const part of parts) {
    if (typeof part !== 'string' || part === '') {
      throw new TypeError(
        `scope takes non-empty strings and safe integers, got ${part === '' ? 'an empty one' : describe(part)}`,
      )
    }
    if (Buffer.byteLength(part) > SCOPE_PART_BYTES_MAX || CONTROL.test(part) || !part.isWellFormed()) {
      throw new TypeError(`a part of scope is longer than ${SCOPE_PART_BYTES_MAX} bytes or contains control characters`)
    }
  }
  return parts as readonly string[]
}

function checkKey(key: unknown): asserts key is string {
  if (key === undefined || key === null || key === '') {
    throw new OnceError('IDEMPOTENCY_KEY_MISSING', 'The operation has no key')
  }
  if (typeof key !== 'string') {
    throw new OnceError('IDEMPOTENCY_KEY_INVALID', `The key must be a string, got ${describe(key)}`)
  }
  const bytes = Buffer.byteLength(key)
  if (bytes > KEY_BYTES_MAX) {
    throw new OnceError('IDEMPOTENCY_KEY_INVALID', `The key has ${bytes} bytes, more than ${KEY_BYTES_MAX}`)
  }
  if (CONTROL.test(key) || !key.isWellFormed()) {
    throw new OnceError('IDEMPOTENCY_KEY_INVALID', 'The key contains control characters or lone surrogates')
  }
}

/** Checks nothing. Each part goes in after its length, so `['a', 'b']` and `['a b']` never share bytes. */
export function uuidOf(parts: readonly string[], key: string): string {
  let text = `${parts.length}:`
  for (const part of parts) text += `${Buffer.byteLength(part)}:${part}`
  text += `${Buffer.byteLength(key)}:${key}`
  const hex = hash('sha256', text, 'hex')
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20, 32)}`
}
