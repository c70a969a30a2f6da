/**
 * Outcome: the result of a work, as text that survives storage unchanged.
 *
 * The first caller gets the decoded stored form too, so that it and every replay see the same (I3). A value that JSON
 * would change silently is refused before anything is committed (B19): BigInt, Date, Buffer, undefined in a list,
 * NaN, class instances. An undefined field is dropped, because it reads the same afterwards.
 * Text is stored as text, so U+0000 and lone surrogates survive as escapes.
 *
 * @module
 */

import { ERASED } from '../../contracts/store/admin/eraser.ts'
import { ENCRYPTED, NO_RESULT } from '../../contracts/store/job/step-formats.ts'
import type { OperationRecord } from '../../contracts/store/operation/operation-store.ts'
import { OnceError } from '../../shared/errors.ts'
import { isLongInteger, parseExactly, stringifyExactly } from '../../shared/exact-json.ts'
import { JSON_DEPTH_MAX, type JsonKey, JsonWalk, refusePart } from '../../shared/json-walk.ts'
import { isObjectId } from '../../shared/object-id.ts'
import { processWide } from '../../shared/process-wide.ts'

/** Format written now. A higher one comes with a reader of each earlier one, and with stored rows (test/released/stored). */
export const OUTCOME_VERSION = 1

/** Readers by format. */
const READERS: ReadonlyMap<number, (text: string) => unknown> = new Map([[1, parseExactly]])

/** Default of `outcomeBytesMax`: largest encoded outcome, UTF-8 bytes. */
export const OUTCOME_BYTES_MAX = 262_144

/** How errors name a value and its limit. */
export interface Subject {
  readonly name: string
  /** The option, or the words for a fixed limit. */
  readonly limit: string
  /** Replaces the hint of OUTCOME_TOO_LARGE. */
  readonly hint?: string
  /** It may have a BigInt that a number would round. */
  readonly takesLong?: boolean
  /** It may have an ObjectId, which is read back as a string, as from the payload of a message. */
  readonly takesObjectId?: boolean
  /** An undefined field is refused too. */
  readonly needsAllFields?: boolean
}

const RESULT: Subject = { name: 'The result', limit: 'outcomeBytesMax' }

export const JOB_PAYLOAD: Subject = {
  name: 'The payload of the job',
  limit: 'jobPayloadBytesMax',
  hint: 'Pass a reference to the data instead of the data, or raise `jobPayloadBytesMax` of createOnce().',
  takesObjectId: true,
}

/**
 * Encodes an outcome; null stands for "the work returned nothing".
 *
 * @throws {OnceError} OUTCOME_NOT_REPRESENTABLE with the path of the value, OUTCOME_TOO_LARGE.
 */
export function encodeOutcome(
  value: unknown,
  bytesMax: number = OUTCOME_BYTES_MAX,
  subject: Subject = RESULT,
): string | null {
  if (value === undefined) return null
  const walk = new OutcomeWalk(bytesMax, subject)
  walk.walk(value)
  const text = walk.isLong ? stringifyExactly(value) : JSON.stringify(value)
  const bytes = Buffer.byteLength(text)
  if (bytes > bytesMax) tooLarge(bytesMax, subject)
  return text
}

/** An outcome as it is stored. */
export type EncodedOutcome = Pick<OperationRecord, 'outcome' | 'outcomeVersion'>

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
export function decodeOutcome(record: EncodedOutcome & Pick<OperationRecord, 'unreadable'>): unknown {
  if (record.unreadable) throw record.unreadable
  if (record.outcomeVersion === ERASED) throw erased()
  if (record.outcomeVersion === NO_RESULT) {
    const what = 'The operation completed, but its result was too large to store (outcomeBytesMax)'
    const error = new OnceError('RESULT_UNAVAILABLE', what)
    notKept.add(error)
    throw error
  }
  if (record.outcomeVersion >= ENCRYPTED) {
    throw new OnceError('SECRET_MISSING', 'The outcome is encrypted, and this process has no `encryption.keys`')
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

export function erased(): OnceError {
  return new OnceError('ERASED', 'The operation has ended, and its data was erased')
}

/** Accepts only values that JSON.parse gives back unchanged. */
class OutcomeWalk extends JsonWalk {
  isLong = false
  readonly #bytesMax: number
  readonly #subject: Subject
  /** A lower bound of the size so far. A shared part is walked each time it appears, so the walk itself needs a limit. */
  #bytes = 0
  readonly #parents: object[] = []

  constructor(bytesMax: number, subject: Subject) {
    super()
    this.#bytesMax = bytesMax
    this.#subject = subject
  }

  error(path: readonly JsonKey[], part: string): Error {
    const at = path.map((key) => (typeof key === 'number' ? `[${key}]` : `.${key.slice(0, 64)}`)).join('')
    const fault = at === '' ? `is ${part}` : `contains ${part} at ${at.replace(/^\./, '')}`
    return new OnceError(
      'OUTCOME_NOT_REPRESENTABLE',
      `${this.#subject.name} ${fault}, which JSON cannot keep unchanged`,
    )
  }

  leaf(value: unknown): string | undefined {
    this.#count(typeof value === 'string' ? value.length + 2 : 1)
    if (typeof value === 'string' || typeof value === 'boolean' || value === null || Number.isFinite(value)) return ''
    if (value === undefined && this.#subject.needsAllFields !== true) return undefined
    if (this.#subject.takesLong === true && isLongInteger(value)) this.isLong = true
    else refusePart(typeof value === 'number' || value === undefined ? String(value) : `a ${typeof value}`)
    return ''
  }

  override addItem(_text: string, item: string | undefined): string {
    return item ?? refusePart('undefined')
  }

  convert(value: object): unknown {
    if (!isObjectId(value)) return value
    return this.#subject.takesObjectId === true ? value.toHexString() : refusePart('an ObjectId (use String(id))')
  }

  enter(value: object, isTooDeep: boolean): void {
    this.#count(1)
    if (isTooDeep) refusePart(`nesting deeper than ${JSON_DEPTH_MAX}`)
    if (this.#parents.includes(value)) refusePart('a cycle')
    this.#parents.push(value)
    if (Object.getOwnPropertySymbols(value).length > 0) refusePart('a symbol as member name')
    const prototype: unknown = Object.getPrototypeOf(value)
    const isList = Array.isArray(value)
    const isPlain = isList ? prototype === Array.prototype : prototype === Object.prototype || prototype === null
    if (!isPlain) refusePart(`a ${className(value)}`)
    if (!isList && typeof (value as { toJSON?: unknown }).toJSON === 'function') refusePart('an object with toJSON')
  }

  override addMember(text: string, name: string): string {
    this.#count(name.length + 3)
    return text
  }

  override leave(value: object): string {
    this.#parents.pop()
    const hasMembers = Array.isArray(value) && (Object.keys(value).length > value.length || 'toJSON' in value)
    return hasMembers ? refusePart('a list with members besides its items') : ''
  }

  #count(bytes: number): void {
    this.#bytes += bytes
    if (this.#bytes > this.#bytesMax) tooLarge(this.#bytesMax, this.#subject)
  }
}

function className(value: object): string {
  return Buffer.isBuffer(value) ? 'Buffer' : (value.constructor?.name ?? 'class instance')
}

function tooLarge(bytesMax: number, { name, limit, hint }: Subject): never {
  throw new OnceError('OUTCOME_TOO_LARGE', `${name} has more than ${bytesMax} bytes (${limit})`, { hint })
}
