/**
 * Stored: an answer as bytes for the database, plain or encrypted, and back.
 *
 *   version 1 | form 0 | headers and body                                plain
 *   version 1 | form 1 | key id | nonce | headers and body | tag         ../../encryption/cipher.ts
 *
 * Unreadable bytes give `undefined`. The guard then reports the result as unavailable, and never invents an empty response.
 *
 * @module
 */

import { decrypt, encrypt, type Format, keyIdOf } from '../../encryption/cipher.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import type { HeaderList, WholeResponse } from './response.ts'

/** Format written now. A higher one comes with a reader of each earlier one, and with stored rows (test/released/stored). */
export const RESPONSE_VERSION = 1

const PLAIN = 0
const ENCRYPTED = 1
const FORMAT: Format = { label: 'effectively-once stored response 1\n', head: [RESPONSE_VERSION, ENCRYPTED] }

/** The answer as bytes for the record with this id. */
export function encodeResponse(response: WholeResponse, id: string, ring: KeyRing | undefined): Uint8Array {
  const head = JSON.stringify({ status: response.status, headers: response.headers })
  if (ring === undefined) return content(head, response.body, [RESPONSE_VERSION, PLAIN])
  return encrypt(content(head, response.body), id, FORMAT, ring)
}

/** In this order: `start`, length of the head, head, body. */
function content(head: string, body: Uint8Array, start: readonly number[] = []): Buffer {
  const headBytes = Buffer.byteLength(head)
  const headStart = start.length + 4
  const bytes = Buffer.allocUnsafe(headStart + headBytes + body.byteLength)
  bytes.set(start)
  bytes.writeUInt32BE(headBytes, start.length)
  bytes.write(head, headStart, 'utf8')
  bytes.set(body, headStart + headBytes)
  return bytes
}

/** Returns undefined if the response cannot be read: another version, a key that is gone, bytes of another record. */
export function decodeResponse(bytes: Uint8Array, id: string, ring: KeyRing | undefined): WholeResponse | undefined {
  try {
    const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    return READERS.get(buffer[0] ?? 0)?.(buffer, id, ring)
  } catch {
    return undefined
  }
}

/** Readers by format. */
const READERS: ReadonlyMap<
  number,
  (buffer: Buffer, id: string, ring: KeyRing | undefined) => WholeResponse | undefined
> = new Map([[1, readFirst]])

function readFirst(buffer: Buffer, id: string, ring: KeyRing | undefined): WholeResponse | undefined {
  if (buffer[1] === PLAIN) return ring?.refusePlain === true ? undefined : readContent(buffer.subarray(2))
  if (buffer[1] === ENCRYPTED && ring !== undefined) return readContent(decrypt(buffer, id, FORMAT, ring))
  return undefined
}

/** Whether a stored answer is encrypted with a key that is not in the ring. Another process may have it. */
export function lacksKey(bytes: Uint8Array, ring: KeyRing | undefined): boolean {
  const buffer = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength)
  const isEncrypted = buffer[0] === RESPONSE_VERSION && buffer[1] === ENCRYPTED
  return isEncrypted && ring?.keys.has(keyIdOf(buffer, FORMAT)) !== true
}

function readContent(bytes: Buffer): WholeResponse | undefined {
  const headEnd = 4 + bytes.readUInt32BE(0)
  if (headEnd > bytes.byteLength) return undefined
  const head: unknown = JSON.parse(bytes.toString('utf8', 4, headEnd))
  if (!isHead(head)) return undefined
  return { status: head.status, headers: head.headers, body: bytes.subarray(headEnd) }
}

function isHead(head: unknown): head is { readonly status: number; readonly headers: HeaderList } {
  if (typeof head !== 'object' || head === null || !('status' in head) || !('headers' in head)) return false
  return (
    typeof head.status === 'number' &&
    Array.isArray(head.headers) &&
    head.headers.every((pair) => Array.isArray(pair) && pair.length === 2 && pair.every((p) => typeof p === 'string'))
  )
}
