/**
 * Stored error: the error of a step as JSON text, and back. A handler decides by fields such as `code` or `cause.code`, so plain
 * fields are kept. The stack and objects of other classes are lost. ./error-classes.ts restores its class, and those of its causes.
 *
 * @module
 */

import { OnceError } from '../../../shared/errors.ts'
import { isError } from '../../../shared/unknown-values.ts'
import { type ErrorClasses, restoreClasses, type StoredClass, storedClassesOf } from './error-classes.ts'

/** Largest text, UTF-8 bytes. Shallow fields are copied first, so the deep ones are those that do not fit. */
export const THROWN_BYTES_MAX = 16_384
const CHARS_MAX = 1_000
const MEMBERS_MAX = 100
const DEPTH_MAX = 6
/** Room for the text around the value. */
const FRAME_BYTES = 32

/** Fields of an error that may be inherited or not enumerable. */
const USUAL = ['name', 'code', 'status', 'message', 'cause', 'errors']
/** Errors of HTTP clients hold the credentials of their request in these. */
const LEFT_OUT = /^(__proto__|stack|config|headers|auth|authorization|password)$/i

type Fields = Record<string, unknown>

interface Stored {
  readonly error?: Fields | undefined
  readonly value?: unknown
  readonly classes?: readonly StoredClass[] | undefined
}

interface Member {
  readonly into: Fields | unknown[]
  readonly name: string
  readonly parents: readonly object[]
}

/** Never throws. */
export function encodeThrown(thrown: unknown, known?: ErrorClasses): string {
  const classes = storedClassesOf(thrown, known)
  const root: Fields = classes.length === 0 ? {} : { classes }
  const waiting: Member[] = [{ into: root, name: isError(thrown) ? 'error' : 'value', parents: [] }]
  let bytesLeft = THROWN_BYTES_MAX - FRAME_BYTES - Buffer.byteLength(JSON.stringify(root))
  for (const { into, name, parents } of waiting) {
    try {
      const parent = parents.at(-1)
      const value: unknown = parent === undefined ? thrown : Reflect.get(parent, name)
      const copy = emptyCopy(value, parents)
      const bytes = Buffer.byteLength(JSON.stringify([name, copy]))
      if (copy === undefined || bytes > bytesLeft) continue
      bytesLeft -= bytes
      if (Array.isArray(into)) into.push(copy)
      else into[name] = copy
      if (typeof copy !== 'object' || copy === null) continue
      const inside = { into: copy as Fields, parents: [...parents, value as object] }
      waiting.push(...namesOf(value as object).map((member) => ({ ...inside, name: member })))
    } catch {
      // A getter or a proxy has thrown, and only its field is lost.
    }
  }
  return JSON.stringify(root)
}

/** @throws {OnceError} RESULT_UNAVAILABLE, STEP_CHANGED. */
export function decodeThrown(text: string | null, known?: ErrorClasses): unknown {
  const { error, value, classes } = parsed(text)
  const thrown = error === undefined ? value : errorOf(error)
  // Release 0.4.0 has stored no class.
  const name = String(error?.['name'])
  restoreClasses(thrown, classes ?? (Object.hasOwn(known ?? {}, name) ? [{ names: [name] }] : []), known)
  return thrown
}

function parsed(text: string | null): Stored {
  try {
    const { error, value, classes } = JSON.parse(text ?? '') as Stored
    return { error, value, classes }
  } catch {
    throw new OnceError('RESULT_UNAVAILABLE', 'The stored failure of a step cannot be read')
  }
}

function errorOf({ name = 'Error', message, cause, ...fields }: Fields): Error {
  const made = new Error(typeof message === 'string' ? message : '', cause === undefined ? undefined : { cause })
  return Object.assign(Object.defineProperty(made, 'name', { value: name, writable: true }), fields)
}

/** A field of the thrown object that its stored text lacks, such as a `Date`. Never throws. */
export function lostFieldOf(thrown: unknown, text: string): string | undefined {
  try {
    const { error, value = error } = JSON.parse(text) as Stored
    const lacks = (name: string) => name !== 'stack' && Reflect.get(Object(thrown), name) !== undefined
    return Object.keys(Object(thrown)).find((name) => lacks(name) && !(name in Object(value)))
  } catch {
    return undefined
  }
}

/** A scalar, or an object or array without its members; undefined if the value is not kept. */
function emptyCopy(value: unknown, parents: readonly object[]): unknown {
  if (typeof value === 'string') return value.slice(0, CHARS_MAX)
  if (value === null || typeof value === 'boolean' || Number.isFinite(value)) return value
  if (typeof value !== 'object' || parents.length > DEPTH_MAX || parents.includes(value)) return undefined
  if (Array.isArray(value)) return []
  const prototype: unknown = Object.getPrototypeOf(value)
  const isPlain = prototype === Object.prototype || prototype === null
  return isPlain || isError(value) || parents.length === 0 ? {} : undefined
}

function namesOf(value: object): readonly string[] {
  const own = Object.keys(Array.isArray(value) ? value.slice(0, MEMBERS_MAX) : value)
  const usual = Array.isArray(value) ? [] : USUAL.filter((name) => name in value)
  return [...new Set([...usual, ...own])].filter((name) => !LEFT_OUT.test(name)).slice(0, MEMBERS_MAX)
}
