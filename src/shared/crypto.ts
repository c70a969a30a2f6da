/**
 * Crypto: the core's functions from `node:crypto`, which is loaded at first use. Loading it would be a fifth of the
 * core's import time, and some processes never need it.
 *
 * @module
 */

import type * as NodeCrypto from 'node:crypto'

let loaded: typeof NodeCrypto | undefined

function crypto(): typeof NodeCrypto {
  loaded ??= process.getBuiltinModule('node:crypto')
  return loaded
}

/**
 * One-shot hash of text or bytes, as text or as bytes. Bytes are copied out of a text into the pool of small buffers: with
 * memory of its own for each hash it takes twice as long, and the garbage collector has to keep account of it.
 */
export function hash(algorithm: string, data: NodeCrypto.BinaryLike, encoding: NodeCrypto.BinaryToTextEncoding): string
export function hash(algorithm: string, data: NodeCrypto.BinaryLike, encoding: 'buffer'): Buffer
export function hash(
  algorithm: string,
  data: NodeCrypto.BinaryLike,
  encoding: NodeCrypto.BinaryToTextEncoding | 'buffer',
): string | Buffer {
  if (encoding === 'buffer') return Buffer.from(crypto().hash(algorithm, data, 'binary'), 'binary')
  return crypto().hash(algorithm, data, encoding)
}

export const randomUUID = (): NodeCrypto.UUID => crypto().randomUUID()

export const createHash = (algorithm: string): NodeCrypto.Hash => crypto().createHash(algorithm)

export const createHmac = (algorithm: string, key: NodeCrypto.KeyObject): NodeCrypto.Hmac =>
  crypto().createHmac(algorithm, key)

export const createSecretKey = (key: NodeJS.ArrayBufferView): NodeCrypto.KeyObject => crypto().createSecretKey(key)

export const timingSafeEqual = (a: NodeJS.ArrayBufferView, b: NodeJS.ArrayBufferView): boolean =>
  crypto().timingSafeEqual(a, b)

export const randomBytes = (size: number): Buffer => crypto().randomBytes(size)

export const hkdfSync: typeof NodeCrypto.hkdfSync = (...given) => crypto().hkdfSync(...given)

export const createCipheriv = (algorithm: 'aes-256-gcm', key: Uint8Array, nonce: Uint8Array): NodeCrypto.CipherGCM =>
  crypto().createCipheriv(algorithm, key, nonce)

export const createDecipheriv = (
  algorithm: 'aes-256-gcm',
  key: Uint8Array,
  nonce: Uint8Array,
  options: NodeCrypto.CipherGCMOptions,
): NodeCrypto.DecipherGCM => crypto().createDecipheriv(algorithm, key, nonce, options)
