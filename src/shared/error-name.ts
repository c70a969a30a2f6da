/**
 * The stored description of an error: its name, its code, the database object that it concerns, and its source line.
 * Its message only if this package wrote it: PostgreSQL, JSON.parse and many others quote the value that they refuse there.
 *
 * @module
 */

import { isOnceError } from './errors.ts'
import { isError } from './unknown-values.ts'

const CHARS_MAX = 500
const FRAMES_MAX = 50
const PLACE_CHARS_MAX = 120
/** A linked package is not below node_modules, so its chunks are named too. */
const NOT_APPLICATION = /node:|[/\\](node_modules|dist[/\\]shared[/\\]chunks)[/\\]/

/** Names of things in a database, which PostgreSQL's errors carry apart from the message. */
const ABOUT = ['constraint', 'table', 'column'] as const

const OWN_WORDS = Symbol.for('effectively-once.own-words')
const OWN_ERROR = Symbol.for('effectively-once.own-error')

/** Where our messages quote a caller's value: the path in a payload or a result, an unknown option, a number. */
const QUOTED =
  /(?<= at )(\$([\w$.[\]]|"([^"\\]|\\.)*")+|.*(?=, which JSON cannot keep))|(?<=unknown option )"([^"\\]|\\.)*"|(?<=got )-?\d+(\.\d+)?/gs
/** An e-mail address, a card number or an id. The names of a program have neither other characters nor five digits. */
const LIKE_DATA = /[^\w$.[\]"-]|(\d\D*){5}/

/** A message of this package as it may be logged or stored. The thrown error keeps the whole one. */
export function withoutData(message: string): string {
  return message.replace(QUOTED, (quoted) => (LIKE_DATA.test(quoted) ? '(hidden)' : quoted))
}

/** Tags an error whose message is this package's alone and quotes nothing: it is stored too. */
export function inOwnWords<E extends Error>(error: E): E {
  return Object.defineProperty(error, OWN_WORDS, { value: true })
}

/**
 * As `inOwnWords`, but the description keeps the place of the call.
 *
 * @public The build adds its imports and calls (scripts/build/own-errors.ts).
 */
export function ownError<E extends Error>(error: E): E {
  return Object.defineProperty(error, OWN_ERROR, { value: true })
}

export function isOwnError(error: Error): boolean {
  return OWN_WORDS in error || OWN_ERROR in error
}

/** Name and code, such as `error 23505`. Throws only if an accessor of the error throws. */
export function nameOfError(error: unknown): string {
  if (isOnceError(error)) return error.code
  if (!isError(error)) return typeof error
  const code = memberText(error, 'code')
  return stored(code === '' ? error.name : `${error.name} ${code}`)
}

/** A description for developers: `error 23505, constraint orders_pkey at src/orders.ts:12:5`. */
export function describeError(error: unknown): string {
  if (isOnceError(error) || !isError(error)) return nameOfError(error)
  if (OWN_WORDS in error) return stored(`${error.name}: ${withoutData(error.message)}`)
  if (OWN_ERROR in error) return stored(`${nameOfError(error)}${atPlace(error)}: ${withoutData(error.message)}`)
  const about = ABOUT.map((part) => [part, memberText(error, part)]).filter(([, name]) => name !== '')
  return stored([nameOfError(error), ...about.map((named) => named.join(' '))].join(', ') + atPlace(error))
}

/** Text that every store accepts: bounded, without NUL, the separator before an error's details, and half characters. */
export function stored(text: string): string {
  return text.replaceAll('\0', '').replaceAll('\x1e', '').slice(0, CHARS_MAX).toWellFormed()
}

function memberText(error: Error, member: string): string {
  const value: unknown = Reflect.get(error, member)
  return typeof value === 'string' ? value : ''
}

/** The lines of the stack without the message, whose own lines may look like frames. */
export function framesOf({ stack, message }: Error): readonly string[] {
  if (typeof stack !== 'string') return []
  const head = stack.indexOf(message)
  const lines = stack.slice(head === -1 ? 0 : head + message.length).split('\n', FRAMES_MAX)
  const frames = lines.filter((line) => line.startsWith('    at '))
  if (head !== -1) return frames
  // Code often adds words to the message of a caught error. If it has replaced the message, the end of the old one is unknown.
  const isExtended = String(message).includes(lines[0]?.replace(/^[^:]*(: )?/, '') ?? '')
  return isExtended ? frames.filter((frame) => !String(message).includes(frame)) : []
}

/** Where the user's code was, as `src/orders.ts:12:5`: the first frame that is not of Node.js or a package. */
export function placeOf(error: Error, skipped: RegExp = NOT_APPLICATION): string | undefined {
  for (const line of framesOf(error)) {
    const frame = line.slice(line.lastIndexOf(' (') + 1).replace(/^(\(| +at )/, '')
    if (skipped.test(frame)) continue
    const place = frame.split(/[/\\]/).slice(-2).join('/').replace(/\)$/, '').slice(-PLACE_CHARS_MAX)
    if (/:\d+:\d+$/.test(place)) return place.replace(/\p{C}/gu, '?')
  }
  return undefined
}

function atPlace(error: Error): string {
  const place = placeOf(error)
  return place === undefined ? '' : ` at ${place}`
}
