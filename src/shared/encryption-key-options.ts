/**
 * Encryption key options: checks the options `encryption` and `secrets` of `createOnce`, which both hold keys by id.
 *
 * @module
 */

import { describe, refuseUnknownOptions } from './options.ts'

export const KEY_ID: RegExp = /^[A-Za-z0-9._-]{1,32}$/

interface KeysById {
  readonly current: string
  readonly keys: Readonly<Record<string, Uint8Array>>
}

interface KeyRules {
  readonly bytesMin: number
  /** Longer keys are refused too. */
  readonly isExact?: boolean
  /** Members beside `current` and `keys`. */
  readonly others?: readonly string[]
}

/**
 * Returns copies of the keys in a Map, so that no id from a row reaches a prototype (T10).
 *
 * @throws {TypeError} naming the option, never a key.
 */
export function readKeys(option: string, given: KeysById, rules: KeyRules): Map<string, Uint8Array> {
  const { bytesMin, isExact = false, others = [] } = rules
  if (typeof given !== 'object' || given === null) {
    throw new TypeError(`${option} takes { current, keys }, got ${describe(given)}`)
  }
  refuseUnknownOptions(option, given, ['current', 'keys', ...others])
  if (typeof given.keys !== 'object' || given.keys === null) {
    throw new TypeError(`${option}.keys takes an object of bytes by key id, got ${describe(given.keys)}`)
  }
  const keys = new Map<string, Uint8Array>()
  for (const [id, key] of Object.entries(given.keys)) {
    if (!KEY_ID.test(id)) throw new TypeError(`${option}.keys: ids must match ${KEY_ID.source}, got ${describe(id)}`)
    const isBytes = key instanceof Uint8Array
    if (!isBytes || key.length < bytesMin || (isExact && key.length > bytesMin)) {
      const found = isBytes ? `${key.length} bytes` : describe(key)
      const next = key?.length
        ? "Pass Buffer.from(value, 'base64'), or 'hex' for hex digits, without NAME= or quotes in the value"
        : 'Is its environment variable set?'
      throw new TypeError(
        `${option}.keys.${id} takes ${isExact ? '' : 'at least '}${bytesMin} bytes, got ${found}. ${next}`,
      )
    }
    keys.set(id, Uint8Array.from(key))
  }
  if (!keys.has(given.current)) {
    throw new TypeError(`${option}.current must be the id of one of ${option}.keys, got ${describe(given.current)}`)
  }
  return keys
}
