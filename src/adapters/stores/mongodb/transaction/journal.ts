/**
 * Journal: the calls of a transaction with their results, so that a fresh transaction can take its place after a conflict.
 *
 * A route's handler cannot run twice. It may go on in the fresh transaction if each earlier call returns there what the
 * handler has already seen, because a second run would then have come to the same point.
 *
 * @module
 */

import { inspect, types } from 'node:util'
import { isPlain } from '../../../../shared/unknown-values.ts'
import type { MongoSession } from '../driver-types.ts'

/** Sends one call of the work with these arguments. */
export type Send = (given: readonly unknown[], session: MongoSession) => Promise<unknown>

export const JOURNAL_CALLS_MAX = 100
/** Of arguments and results together, roughly. */
const JOURNAL_BYTES_MAX = 1024 * 1024
const VALUE_BYTES = 8
const BETWEEN_VALUES = /[,{}[\]]/
/** The keys of a map can be users' data. */
const FIELD_NAME = /^[a-z_]{1,40}\d?$/i

/** The arguments of a call as they were when it was sent. The work may change its own objects afterwards. */
export interface Copy {
  readonly given: readonly unknown[]
  /** Originals and their copies. The driver gives an `_id` to the documents that it inserts. */
  readonly withoutId: readonly (readonly [Identified, Identified])[]
}

type Identified = { _id?: unknown }
type Spend = (bytes: number) => void

export class Journal {
  readonly #callsMax: number
  #entries: { readonly send: Send; readonly given: readonly unknown[]; readonly seen: string }[] | undefined = []
  #bytes = 0

  /** With a limit of 0 only the first call of a work can wait. */
  constructor(callsMax: number) {
    this.#callsMax = callsMax
  }

  /** Whether it has every call so far. */
  get isWhole(): boolean {
    return this.#entries !== undefined
  }

  get hasRoom(): boolean {
    return this.#entries !== undefined && this.#entries.length < this.#callsMax
  }

  /** The transaction has a call that cannot be sent again. */
  giveUp(): void {
    this.#entries = undefined
  }

  /** Undefined if the call does not fit. `optionsAt`: the position of its options. */
  copy(given: readonly unknown[], optionsAt: number): Copy | undefined {
    if (!this.hasRoom) return undefined
    const withoutId: [Identified, Identified][] = []
    const copy = (value: unknown) => copyOf(value, this.#spend, withoutId)
    try {
      // Options can hold instances that the driver calls, such as a session or a signal.
      const copyOption = ([name, value]: [string, unknown]) => [
        name,
        isPlain(value) || Array.isArray(value) ? copy(value) : value,
      ]
      const options = Object.fromEntries(Object.entries(given[optionsAt] ?? {}).map(copyOption))
      return { given: given.map((value, at) => (at === optionsAt ? options : copy(value))), withoutId }
    } catch {
      return undefined
    }
  }

  /** Call it before the work gets the result. */
  add(send: Send, copy: Copy | undefined, result: unknown): void {
    if (copy === undefined || !this.hasRoom) return this.giveUp()
    for (const [original, own] of copy.withoutId) if (original._id != null) own._id = original._id
    try {
      this.#entries?.push({ send, given: copy.given, seen: textOf(withoutTimes(result), this.#spend) })
    } catch {
      this.giveUp()
    }
  }

  /** Sends the calls again. False if one has another result. Throws the driver's errors. */
  async replay(session: MongoSession, onDifference: (fields: readonly string[]) => void): Promise<boolean> {
    for (const { send, given, seen } of this.#entries ?? []) {
      const result = withoutTimes(await send(given, session))
      if (textOf(result) === seen) continue
      onDifference(fieldsNotIn(seen, result))
      return false
    }
    return this.isWhole
  }

  readonly #spend: Spend = (bytes) => {
    this.#bytes += bytes
    if (this.#bytes > JOURNAL_BYTES_MAX) throw new RangeError('The journal is full')
  }
}

/** With `includeResultMetadata`, and in the driver 5, `findOneAnd…` returns the server's whole answer. */
function withoutTimes(result: unknown): unknown {
  const isAnswer = isPlain(result) && 'lastErrorObject' in result && '$clusterTime' in result && 'value' in result
  return isAnswer ? [result['lastErrorObject'], result['value']] : result
}

/** For a warning. It misses a field whose new value was seen under the same name elsewhere in the result. */
export function fieldsNotIn(seen: string, result: unknown): string[] {
  const pieces = new Set(seen.split(BETWEEN_VALUES))
  const fields = new Set<string>()
  const visit = (value: unknown, path: readonly string[]): void => {
    if (Array.isArray(value)) for (const item of value) visit(item, path)
    for (const [name, member] of isPlain(value) ? Object.entries(value) : []) {
      const own = [...path, FIELD_NAME.test(name) ? name : '*']
      const isSeen = () => (textOf(name) + textOf(member)).split(BETWEEN_VALUES).every((piece) => pieces.has(piece))
      if ([member].flat().some(isPlain)) visit(member, own)
      else if (!isSeen()) fields.add(own.join('.'))
    }
  }
  visit(result, [])
  return [...fields]
}

/** Equal for two results of the driver only if the work cannot tell them apart. */
export function textOf(value: unknown, spend?: Spend): string {
  spend?.(VALUE_BYTES)
  if (Array.isArray(value)) return `[${value.map((item) => textOf(item, spend)).join()}]`
  if (isPlain(value)) {
    const members = Object.entries(value).map(([name, member]) => textOf(name, spend) + textOf(member, spend))
    return `{${members.join()}}`
  }
  const text = leafText(value)
  spend?.(text.length)
  return text
}

function leafText(value: unknown): string {
  if (typeof value === 'string') return JSON.stringify(value)
  if (typeof value !== 'object' || value === null) return String(value)
  if (types.isDate(value)) return `date ${value.getTime()}`
  if (types.isUint8Array(value)) return `bytes ${Buffer.from(value).toString('base64')}`
  if (Reflect.get(value, '_bsontype') === 'ObjectId') return `id ${(value as { toString(): string }).toString()}`
  // Each class of BSON prints its whole value.
  return inspect(value, { depth: null, maxArrayLength: null, maxStringLength: null })
}

/** Follows the rules by which BSON serializes a value. */
function copyOf(value: unknown, spend: Spend, withoutId: [Identified, Identified][]): unknown {
  spend(typeof value === 'string' ? VALUE_BYTES + value.length : VALUE_BYTES)
  if (typeof value !== 'object' || value === null || types.isRegExp(value)) return value
  const copy = (member: unknown) => copyOf(member, spend, withoutId)
  const { toBSON, _bsontype, buffer } = value as { toBSON?: unknown; _bsontype?: unknown; buffer?: unknown }
  if (typeof toBSON === 'function') return copy(Reflect.apply(toBSON, value, []))
  if (_bsontype !== undefined) {
    if (types.isUint8Array(buffer)) spend(buffer.length)
    return value
  }
  if (types.isDate(value)) return new Date(value)
  if (types.isUint8Array(value)) {
    spend(value.length)
    return Buffer.from(value)
  }
  if (Array.isArray(value)) return value.map(copy)
  const entries = [...(types.isMap(value) ? value : Object.entries(value))]
  const members = entries.map(([name, member]) => [copy(name), copy(member)] as const)
  if (types.isMap(value)) return new Map(members)
  const own = Object.fromEntries(members) as Identified
  if (own._id == null) withoutId.push([value, own])
  return own
}
