/**
 * Canonical JSON of a value in this process (RFC 8785: members sorted by UTF-16 code units, ECMAScript
 * number text, minimal escapes, no Unicode normalisation).
 *
 * Equal text must mean equal payload, so everything that JSON would drop, shorten or confuse is refused
 * instead: a Map and a Set are both `{}` to JSON.stringify, NaN is null, a hole in an array is null too.
 * Only undefined members are left out, as in JSON itself.
 *
 * @module
 */

import { isLongInteger } from '../shared/exact-json.ts'
import { JSON_DEPTH_MAX, type JsonKey, JsonWalk, jsonPath, refusePart, refuseUnwritable } from '../shared/json-walk.ts'

/** Longer strings are looked at by regular expressions, which are faster than a loop from about here. */
const SHORT_CHARS_MAX = 12

/** Anything but the units that stand for themselves: U+0020 and up, without quote, backslash and surrogates. */
const ESCAPED_OR_SURROGATE = /[^ !#-[\]-\ud7ff\ue000-\uffff]/

/** Longest canonical text, in UTF-16 code units. It also bounds values that refer to one part many times. */
export const CANONICAL_CHARS_MAX = 67_108_864

/** How many members an insertion sort takes; more go to the built-in sort. */
const INSERTION_SORT_MAX = 12
/** U+FFFD, which stands where bytes were not UTF-8. Computed: as a character it would double the core's text in memory. */
const UNDECODED = String.fromCodePoint(0xfffd)

const KEEP_RAW =
  'Give the raw body instead (Express: express.json({ verify }); Fastify: preParsing; Hono: c.req.raw.clone())'
const BYTES = 'contains bytes; pass them as base64 text'
const NOT_PLAIN = 'is not plain data (a Map, Set, RegExp, Error, Promise, boxed value or class instance?)'

/**
 * Returns the canonical JSON text of `value`: values with equal content give equal text. Undefined members are left out
 * and `toJSON` is called, as in JSON.stringify. A lone surrogate becomes its escape.
 *
 * @throws {TypeError} The value has no exact JSON form. The message names the path, never the value. This applies to
 *   functions, symbols, BigInt, NaN, infinity, undefined at the top or in a list, gaps in a list, Map,
 *   Set, RegExp, Error, boxed values, bytes, class instances without `toJSON`, invalid dates, symbol members, cycles
 *   and more than 128 levels.
 * @see RFC 8785
 * @example
 * canonicalJson({ b: 2, a: 1.0 }) // {"a":1,"b":2}
 */
export function canonicalJson(value: unknown): string {
  return VALUE.text(value)
}

/** The same for the payload of an operation or a job, which may have the long integers of a webhook or a message. */
export function canonicalPayload(value: unknown): string {
  return PAYLOAD.text(value)
}

/**
 * The same for a value that some parser made from wire JSON. The text is that of the wire form when the wire form
 * lost nothing in parsing; where a loss shows (whole numbers beyond 2^53 - 1, U+FFFD in text) the value is refused.
 * Losses that leave no trace (repeated members, surplus digits of a fraction) cannot be seen any more.
 *
 * @throws {TypeError} as `canonicalJson`, and for the visible losses, saying how to keep the raw body.
 */
export function canonicalParsedJson(value: unknown): string {
  return PARSED.text(value)
}

/** Whether a refusal is about a value that any sender can put into JSON, and not about a type that only a program makes. */
export function isFaultOfValue({ message }: TypeError): boolean {
  return / (?:is nested deeper|is not a finite|is a whole number|is longer than|is an invalid Date|contains U\+FFFD)/.test(
    message,
  )
}

class CanonicalWalk extends JsonWalk {
  readonly #isParsed: boolean
  readonly #takesLong: boolean

  constructor(isParsed: boolean, takesLong: boolean) {
    super()
    this.#isParsed = isParsed
    this.#takesLong = takesLong
  }

  text(value: unknown): string {
    const text = this.walk(value)
    if (text === undefined) throw this.error([], 'is undefined, which JSON cannot contain')
    return text
  }

  error(path: readonly JsonKey[], why: string): Error {
    return new TypeError(`${this.#isParsed ? 'parsed body' : 'payload'} at ${jsonPath(path)} ${why}`)
  }

  leaf(value: unknown): string | undefined {
    if (typeof value === 'string') return `"${this.#escaped(value)}"`
    if (value === undefined) return undefined
    if (!(this.#takesLong && isLongInteger(value))) refuseUnwritable(value)
    if (this.#isParsed && Number.isInteger(value) && !Number.isSafeInteger(value)) {
      refusePart(`is a whole number beyond 2^53 - 1, whose last digits may be lost. ${KEEP_RAW}`)
    }
    return `${value as number | bigint | boolean | null}` // -0 gives "0", as RFC 8785 requires
  }

  convert(value: object, key: JsonKey): unknown {
    const { toJSON } = value as { readonly toJSON?: unknown }
    if (typeof toJSON !== 'function') return value
    if (ArrayBuffer.isView(value)) refusePart(BYTES)
    if (value instanceof Date && Number.isNaN(value.getTime())) refusePart('is an invalid Date')
    return Reflect.apply(toJSON, value, [String(key)])
  }

  enter(value: object, isTooDeep: boolean): void {
    if (isTooDeep) refusePart(`is nested deeper than ${JSON_DEPTH_MAX}, or refers to itself`)
    // Array.prototype is itself an array, in every realm; the prototype of a subclass is not.
    const isPlain = Array.isArray(value) ? Array.isArray(Object.getPrototypeOf(value)) : isObjectLiteral(value)
    if (!isPlain) refusePart(ArrayBuffer.isView(value) ? BYTES : NOT_PLAIN)
  }

  override order(object: object): readonly string[] {
    for (const symbol of Object.getOwnPropertySymbols(object)) {
      if (Object.prototype.propertyIsEnumerable.call(object, symbol)) {
        refusePart('has a symbol as the name of a member, which JSON would leave out')
      }
    }
    return sorted(Object.keys(object))
  }

  override addItem(text: string, item: string | undefined): string {
    if (item === undefined) refusePart('is undefined or a gap, which a list in JSON cannot contain')
    return text.length === 0 ? item : `${text},${item}`
  }

  override addMember(text: string, name: string, member: string): string {
    // Joining a quote to the comma and to the colon saves two strings for each member.
    return `${text}${text.length === 0 ? '"' : ',"'}${this.#escaped(name)}":${member}`
  }

  override leave(value: object, content: string): string {
    const text = Array.isArray(value) ? `[${content}]` : `{${content}}`
    if (text.length > CANONICAL_CHARS_MAX)
      refusePart(`is longer than ${CANONICAL_CHARS_MAX} characters of canonical JSON`)
    return text
  }

  #escaped(text: string): string {
    if (this.#isParsed && text.includes(UNDECODED))
      refusePart(`contains U+FFFD, a sign of bytes that were not UTF-8. ${KEEP_RAW}`)
    return isVerbatim(text) ? text : JSON.stringify(text).slice(1, -1)
  }
}

const VALUE = /* @__PURE__ */ new CanonicalWalk(false, false)
const PARSED = /* @__PURE__ */ new CanonicalWalk(true, false)
const PAYLOAD = /* @__PURE__ */ new CanonicalWalk(false, true)

function isObjectLiteral(object: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(object)
  if (prototype === Object.prototype || prototype === null) return true
  // Object.prototype of another realm (a vm context, a test runner's sandbox).
  return (
    typeof prototype === 'object' &&
    Object.getPrototypeOf(prototype) === null &&
    Object.hasOwn(prototype, 'isPrototypeOf')
  )
}

/** Sorts in place by UTF-16 code units, the order of both `<` and the built-in sort. */
function sorted(names: string[]): string[] {
  if (names.length > INSERTION_SORT_MAX) return names.sort()
  for (let next = 1; next < names.length; next++) {
    const name = names[next] as string
    let at = next
    while (at > 0 && name < (names[at - 1] as string)) {
      names[at] = names[at - 1] as string
      at--
    }
    names[at] = name
  }
  return names
}

/**
 * Whether `text` can stand between quotes as it is. Otherwise JSON.stringify writes exactly the escapes of RFC 8785, section
 * 3.2.2.2, and a lone surrogate as `\udxxx` in lower case.
 *
 * A lone surrogate must be escaped before it is hashed: UTF-8 has no spelling for it, encoders replace it by U+FFFD, and then
 * two different texts are equal. RFC 8785 refuses it, but `slice` leaves one in users' text whenever it cuts an emoji.
 */
function isVerbatim(text: string): boolean {
  if (text.length > SHORT_CHARS_MAX) return !ESCAPED_OR_SURROGATE.test(text)
  for (let at = 0; at < text.length; at++) {
    const unit = text.charCodeAt(at)
    if (unit < 0x20 || unit === 0x22 || unit === 0x5c || (unit >= 0xd800 && unit <= 0xdfff)) return false
  }
  return true
}
