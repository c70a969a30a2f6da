/**
 * Outcome: what the work returned, as text that survives storage unchanged.
 *
 * The first caller gets the decoded stored form too, so that it and every replay see the same (I3). A value that JSON
 * would change silently is refused before anything is committed (B19): BigInt, Date, Buffer, undefined members,
 * NaN, class instances. Text is stored as text, so U+0000 and lone surrogates survive as escapes.
 *
 * @module
 */

import { ENCRYPTED, NO_RESULT } from '../../contracts/store/job.ts'
import type { OperationRecord } from '../../contracts/store/operation.ts'
import { isOnceError, OnceError } from '../../shared/errors.ts'
import { parseExactly } from '../../shared/exact-json.ts'
import { processWide } from '../../shared/process-wide.ts'

/** Format written now. A higher one comes with a reader of each earlier one, and with stored rows (test/fixtures/stored). */
export const OUTCOME_VERSION = 1

/** Readers by format. */
const READERS: ReadonlyMap<number, (text: string) => unknown> = new Map([[1, parseExactly]])

/** Largest result that is still told to whoever it was made for when it cannot be kept, UTF-8 bytes. */
const TOLD_BYTES_MAX = 67_108_864

/** Default of `outcomeBytesMax`: largest encoded outcome, UTF-8 bytes. */
export const OUTCOME_BYTES_MAX = 262_144
/** Deepest nesting of an outcome. */
export const OUTCOME_DEPTH_MAX = 128

/**
 * Encodes an outcome; null stands for "the work returned nothing".
 *
 * @throws {OnceError} OUTCOME_NOT_REPRESENTABLE with the path of the value, OUTCOME_TOO_LARGE.
 */
export function encodeOutcome(value: unknown, bytesMax: number = OUTCOME_BYTES_MAX): string | null {
  if (value === undefined) return null
  check(value, '', 0, [], { bytesLeft: bytesMax, bytesMax })
  const text = JSON.stringify(value)
  const bytes = Buffer.byteLength(text)
  if (bytes > bytesMax) tooLarge(bytesMax)
  return text
}

/** An outcome as it is stored. */
export type EncodedOutcome = Pick<OperationRecord, 'outcome' | 'outcomeVersion'>

/** The result of something that cannot be undone any more. */
export interface DoneOutcome {
  readonly stored: EncodedOutcome
  /** For whoever has it now: whole, also when it is too large to be kept. */
  readonly told: EncodedOutcome
}

/**
 * Encodes the result of what has happened already, outside the database or in committed steps. It is too late to refuse it
 * for its size: one above `bytesMax` is told once and not kept.
 *
 * @throws {OnceError} OUTCOME_NOT_REPRESENTABLE.
 */
export function encodeDone(value: unknown, bytesMax: number): DoneOutcome {
  const kept = encodeWithin(value, bytesMax)
  if (kept !== undefined) return { stored: kept, told: kept }
  const stored = { outcome: null, outcomeVersion: NO_RESULT }
  return { stored, told: encodeWithin(value, TOLD_BYTES_MAX) ?? stored }
}

function encodeWithin(value: unknown, bytesMax: number): EncodedOutcome | undefined {
  try {
    return { outcome: encodeOutcome(value, bytesMax), outcomeVersion: OUTCOME_VERSION }
  } catch (error) {
    if (isOnceError(error, 'OUTCOME_TOO_LARGE')) return undefined
    throw error
  }
}

const notKept = /* @__PURE__ */ processWide('notKept', () => new WeakSet<object>())

/** Whether an error of `decodeOutcome` says that something is done, and only its result cannot be given any more. */
export function isNotKept(error: unknown): boolean {
  return typeof error === 'object' && error !== null && notKept.has(error)
}

/**
 * Decodes a stored outcome.
 *
 * @throws {OnceError} RESULT_UNAVAILABLE for one that was not kept, a format that this release does not know, or text that
 *   does not parse.
 */
export function decodeOutcome(record: EncodedOutcome): unknown {
  if (record.outcomeVersion === NO_RESULT) {
    const what = 'The operation completed, but its result was too large to store (outcomeBytesMax)'
    const error = new OnceError('RESULT_UNAVAILABLE', what)
    notKept.add(error)
    throw error
  }
  if (record.outcomeVersion >= ENCRYPTED) {
    throw new OnceError('SECRET_MISSING', 'the outcome is encrypted, and no keys are given here')
  }
  const read = READERS.get(record.outcomeVersion)
  if (read === undefined) {
    throw new OnceError(
      'RESULT_UNAVAILABLE',
      `The stored outcome has format ${record.outcomeVersion}, and this release reads formats up to ${OUTCOME_VERSION}`,
    )
  }
  if (record.outcome === null) return undefined
  try {
    return read(record.outcome)
  } catch {
    throw new OnceError('RESULT_UNAVAILABLE', 'The stored outcome cannot be read')
  }
}

/** What is left of the limit: a shared part is walked each time it appears, so the walk itself needs a bound. */
interface Budget {
  bytesLeft: number
  readonly bytesMax: number
}

function spend(budget: Budget, bytes: number): void {
  budget.bytesLeft -= bytes
  if (budget.bytesLeft < 0) tooLarge(budget.bytesMax)
}

function check(value: unknown, path: string, depth: number, above: readonly object[], budget: Budget): void {
  spend(budget, typeof value === 'string' ? value.length + 2 : 1)
  if (typeof value === 'string' || typeof value === 'boolean' || value === null) return
  if (typeof value === 'number') {
    if (!Number.isFinite(value)) refuse(path, String(value))
    return
  }
  if (typeof value === 'object') return checkObject(value, path, depth, above, budget)
  refuse(path, value === undefined ? 'undefined' : `a ${typeof value}`)
}

function checkObject(value: object, path: string, depth: number, above: readonly object[], budget: Budget): void {
  if (depth >= OUTCOME_DEPTH_MAX) refuse(path, `nesting deeper than ${OUTCOME_DEPTH_MAX}`)
  if (above.includes(value)) refuse(path, 'a cycle')
  const inside = [...above, value]
  if (Object.getOwnPropertySymbols(value).length > 0) refuse(path, 'a symbol as member name')
  const prototype: unknown = Object.getPrototypeOf(value)
  if (Array.isArray(value)) {
    if (prototype !== Array.prototype) refuse(path, `a ${className(value)}`)
    // A gap is not undefined: JSON makes both null.
    for (let index = 0; index < value.length; index++)
      check(value[index], `${path}[${index}]`, depth + 1, inside, budget)
    if (Object.keys(value).length > value.length || 'toJSON' in value)
      refuse(path, 'a list with members besides its items')
    return
  }
  if (prototype !== Object.prototype && prototype !== null) refuse(path, `a ${className(value)}`)
  if (typeof (value as { toJSON?: unknown }).toJSON === 'function') refuse(path, 'an object with toJSON')
  for (const name of Object.keys(value)) {
    spend(budget, name.length + 3)
    check((value as Record<string, unknown>)[name], `${path}.${name.slice(0, 64)}`, depth + 1, inside, budget)
  }
}

function className(value: object): string {
  return Buffer.isBuffer(value) ? 'Buffer' : (value.constructor?.name ?? 'class instance')
}

function tooLarge(bytesMax: number): never {
  throw new OnceError('OUTCOME_TOO_LARGE', `The result has more than ${bytesMax} bytes (outcomeBytesMax)`)
}

function refuse(path: string, what: string): never {
  throw new OnceError(
    'OUTCOME_NOT_REPRESENTABLE',
    `The result ${path === '' ? `is ${what}` : `contains ${what} at ${path.replace(/^\./, '')}`}, which JSON cannot keep unchanged`,
  )
}
