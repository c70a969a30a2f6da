/**
 * Exact JSON: an integer whose digits a number cannot keep is read as a BigInt. JSON.parse rounds it silently, and the account
 * 9007199254740993 becomes another one.
 *
 * Output of JSON.stringify has no such integers, and is read as JSON.parse reads it.
 *
 * @module
 */

import { randomUUID } from './crypto.ts'

/** Integers below 2^53 have fewer digits, or as many. */
const LONG = /\d{16}/
const STRING_OR_LONG = /"|\d{16,}/g
/** Longer integers are refused, because parsing them takes more than linear time. */
const DIGITS_MAX = 10_000

/** Prefix of an integer that was turned into a string. The author of a text cannot know it. */
let prefix: string | undefined

/** @throws {SyntaxError} as JSON.parse; {RangeError} for an integer of more than 10,000 digits. */
export function parseExactly(text: string): unknown {
  const prefixed = LONG.test(text) ? prefixRounded(text) : undefined
  return prefixed === undefined ? JSON.parse(text) : JSON.parse(prefixed, unmark)
}

/** Whether it is a BigInt that `parseExactly` gives back. Any other would come back as a number. */
export function isLongInteger(value: unknown): value is bigint {
  if (typeof value !== 'bigint') return false
  const digits = `${value}`.replace('-', '')
  return digits.length <= DIGITS_MAX && isRounded(digits)
}

/** As JSON.stringify, and writes a BigInt as its digits. */
export function stringifyExactly(value: unknown): string {
  return JSON.stringify(value, function (this: Record<string, unknown>, name, converted: unknown) {
    // Applications add a `toJSON` to BigInt, which has run by now.
    const member = typeof this[name] === 'bigint' ? this[name] : converted
    return typeof member === 'bigint' ? JSON.rawJSON(`${member}`) : member
  })
}

/** Whether JSON.parse would round an integer in this text. */
export function losesDigits(text: string): boolean {
  return LONG.test(text) && prefixRounded(text) !== undefined
}

/** Turns the integers that JSON.parse would round into marked strings. Returns undefined if the text has none. */
function prefixRounded(text: string): string | undefined {
  prefix ??= `${randomUUID()} `
  let prefixed = ''
  let done = 0
  STRING_OR_LONG.lastIndex = 0
  for (let found = STRING_OR_LONG.exec(text); found !== null; found = STRING_OR_LONG.exec(text)) {
    const [digits] = found
    if (digits === '"') {
      STRING_OR_LONG.lastIndex = endOfString(text, found.index) + 1
      continue
    }
    const end = found.index + digits.length
    const start = text[found.index - 1] === '-' ? found.index - 1 : found.index
    if (!isInteger(text, start, end) || !isRounded(digits)) continue
    prefixed += `${text.slice(done, start)}"${prefix}${text.slice(start, end)}"`
    done = end
  }
  return done === 0 ? undefined : prefixed + text.slice(done)
}

/** Whether it is a whole number as JSON writes it, and not a part of a longer one. */
function isInteger(text: string, start: number, end: number): boolean {
  const first = text[start] === '-' ? start + 1 : start
  return text[first] !== '0' && !/[\d.eE+-]/.test(text[start - 1] ?? '') && !/[.eE]/.test(text[end] ?? '')
}

function isRounded(digits: string): boolean {
  if (digits.length > DIGITS_MAX) throw new RangeError(`an integer has ${digits.length} digits`)
  // The same value is not enough: a driver sends 2 ** 60 as it prints, with trailing zeros, and that is another account.
  return String(Number(digits)) !== digits
}

function unmark(_name: string, value: unknown): unknown {
  return typeof value === 'string' && value.startsWith(prefix ?? ' ') ? BigInt(value.slice(prefix?.length)) : value
}

/** Where the string ends that begins at `start`: at the first quote after an even number of backslashes. */
export function endOfString(text: string, start: number): number {
  for (let end = text.indexOf('"', start + 1); end !== -1; end = text.indexOf('"', end + 1)) {
    let before = end
    while (text[before - 1] === '\\') before -= 1
    if ((end - before) % 2 === 0) return end
  }
  return text.length
}
