/**
 * Call hashes: the numbers by which a store finds a call from its reference, or from the id in its result.
 *
 *   20 bits: names the key | 32 bits: hash of the text
 *
 * The first part lets a search see in the index that it lacks a key. The second is short, so a search compares the text too.
 * A store hashes plain data itself. Encrypted data arrives with its hash, which is keyed so that it cannot be guessed (T4).
 *
 * @module
 */

import type { KeyObject } from 'node:crypto'
import { createHmac, createSecretKey, hash, hkdfSync } from '../../shared/crypto.ts'
import { parseExactly } from '../../shared/exact-json.ts'
import { memberOf } from '../../shared/unknown-values.ts'

/** The data has no such text. Data without any hash was stored by an earlier release. */
export const NO_TEXT = 0
export const HASHES_OF_KEY: number = 2 ** 32
const ID_CHARS_MAX = 255
/** Where providers, and handlers that select fields, put the id of a charge. */
const ID_PATHS = [
  ['id'],
  ['pspReference'],
  ['chargeId'],
  ['paymentId'],
  ['transactionId'],
  ['payment', 'id'],
  ['transaction', 'id'],
]
/** Spares most results a parse. */
const LEADING_ID = /^\{"id":"([\w-]{1,255})"/

export interface HashedResult {
  readonly result: string | null
  readonly idHash?: number | null | undefined
}

export interface HashedFacts {
  readonly facts?: string | undefined
  readonly referenceHash?: number | null | undefined
}

export function referenceHashOf({ facts, referenceHash }: HashedFacts, key?: Uint8Array): number | null {
  return facts === undefined ? null : (referenceHash ?? hashOf(referenceIn(facts), key))
}

export function idHashOf({ result, idHash }: HashedResult, key?: Uint8Array): number | null {
  return idHash ?? (result === null ? null : hashOf(providerIdIn(result), key))
}

/** @param key - The key that encrypts the data. */
export function hashOf(text: string | undefined, key: Uint8Array | undefined): number {
  if (text === undefined) return NO_TEXT
  const hex = key ? createHmac('sha256', derived(key).secret).update(text).digest('hex') : hash('sha256', text, 'hex')
  return firstHashOf(key) + Number.parseInt(hex.slice(0, 8), 16)
}

/** False also if a hash is missing, or if the two were made with different keys. */
export function areOfOtherTexts(one: number | null, other: number | null): boolean {
  if (one === null || other === null || one === other) return false
  return Math.floor(one / HASHES_OF_KEY) === Math.floor(other / HASHES_OF_KEY)
}

export function firstHashOf(key: Uint8Array | undefined): number {
  return (key === undefined ? 1 : derived(key).name) * HASHES_OF_KEY
}

export function referenceIn(facts: string): string | undefined {
  return searchable(memberOf(parsed(facts), 'reference'))
}

export function providerIdIn(result: string): string | undefined {
  return providerIdOf(LEADING_ID.exec(result)?.[1] ?? parsed(result))
}

export function providerIdOf(value: unknown): string | undefined {
  if (typeof value !== 'object') return searchable(value)
  return ID_PATHS.map((path) => searchable(memberOf(value, ...path))).find((id) => id !== undefined)
}

function searchable(value: unknown): string | undefined {
  if (typeof value !== 'string' && typeof value !== 'number' && typeof value !== 'bigint') return undefined
  const text = String(value).trim()
  return text === '' || text.length > ID_CHARS_MAX ? undefined : text
}

/** Never throws, because the answer of a provider must be stored in any case. */
function parsed(text: string): unknown {
  try {
    return parseExactly(text)
  } catch {
    return undefined
  }
}

const derivedKeys = /* @__PURE__ */ new WeakMap<Uint8Array, { readonly secret: KeyObject; readonly name: number }>()

function derived(key: Uint8Array) {
  let known = derivedKeys.get(key)
  if (known === undefined) {
    const bytes = Buffer.from(hkdfSync('sha256', key, '', 'effectively-once call hash 1\n', 36))
    known = { secret: createSecretKey(bytes.subarray(0, 32)), name: Math.max(2, bytes.readUInt32BE(32) >>> 12) }
    derivedKeys.set(key, known)
  }
  return known
}
