/**
 * Result JSON: the text that is stored for the result of a call.
 *
 * The handler gets this copy under the type of the original. `JSON.stringify` alone would drop the getters of a class, and make `{}` of
 * a stream. A getter may also lead to the client and its credentials, which the application has never chosen to store.
 *
 * @module
 */

import { readMember } from '../provider/error-members.ts'
import { holdsRequest, isInstance, withoutRequest } from './client-response.ts'

/** Compared with a name in lower case, without its dashes and underscores. */
const CREDENTIAL =
  /^(auth|bearer|client|jwt|token)$|((api|access|private|secret|signing|subscription)key|(access|api|auth|bearer|bot|id|oauth|refresh|security|session)token|authorization|cookies?|credentials?|passphrase|password|secret)$/

/** JSON makes `{}` of these. */
const OPAQUE: ReadonlySet<string> = new Set([
  'ArrayBuffer',
  'Blob',
  'File',
  'FormData',
  'Map',
  'Set',
  'URLSearchParams',
])

/** A part of the result has no JSON form. The message quotes no data. */
export class Unstorable extends TypeError {}

/** How the walk has reached an object. Private members are stored as JSON has them, because no type promises them. */
type Way = 'field' | 'getter' | 'private'

/** @throws {Unstorable} {TypeError} As `JSON.stringify`. */
export function resultJson(result: unknown): string | undefined {
  const ways = new Map<object, Way>()
  /** Of each copy of an instance, the members that were getters. */
  const getters = new Map<object, object>()
  return JSON.stringify(result, function (this: object, name: string, json: unknown) {
    const ofHolder = ways.get(this) ?? 'field'
    const isOfGetter = ofHolder === 'getter' || Object.hasOwn(getters.get(this) ?? {}, name)
    // `json` has passed through the value's `toJSON`.
    const value: unknown = Reflect.get(this, name)
    if (isOfGetter && isSecret(name, value)) return undefined
    if (typeof json !== 'object' || json === null) return json
    const isPrivate = ofHolder === 'private' || name.startsWith('_')
    const way = isOfGetter ? 'getter' : isPrivate ? 'private' : 'field'
    let stored = withoutRequest(value, json, value === result)
    if (stored === undefined && way !== 'private') {
      refuseUnstorable(json, isOfGetter)
      const read = json === value ? gettersOf(json) : undefined
      if (read !== undefined) getters.set((stored = { ...json, ...read }), read)
    }
    ways.set(stored ?? json, way)
    return stored ?? json
  })
}

function isSecret(name: string, value: unknown): boolean {
  const isInternal = name.startsWith('_') && name !== '_id'
  return isInternal || holdsRequest(name, value) || CREDENTIAL.test(name.toLowerCase().replaceAll(/[-_]/g, ''))
}

function refuseUnstorable(value: object, isOfGetter: boolean): void {
  if (Symbol.asyncIterator in value) throw new Unstorable('it has a stream, which call must read to its end')
  if ('then' in value && typeof value.then === 'function')
    throw new Unstorable('it has a promise, which call must await')
  if (Symbol.iterator in value && 'next' in value) throw new Unstorable('it has an iterator')
  const tag = tagOf(value)
  // As a field, a typed array keeps its bytes, in ten times the space.
  if (OPAQUE.has(tag) || (isOfGetter && ArrayBuffer.isView(value)))
    throw new Unstorable(`it has a value of type ${tag}`)
}

/** The values of the public getters that an instance inherits; undefined if it has none. */
function gettersOf(value: object): object | undefined {
  if (!isInstance(value) || ArrayBuffer.isView(value)) return undefined
  const read = new Map<string, unknown>()
  for (let of = value; isInstance(of);) {
    of = Object.getPrototypeOf(of) as object
    for (const [name, member] of Object.entries(Object.getOwnPropertyDescriptors(of))) {
      const isPublic = 'get' in member && !name.startsWith('_') && !Object.hasOwn(value, name)
      if (isPublic && !read.has(name)) read.set(name, readMember(value, name))
    }
  }
  return read.size === 0 ? undefined : Object.fromEntries(read)
}

function tagOf(value: object): string {
  return Object.prototype.toString.call(value).slice('[object '.length, -1)
}
