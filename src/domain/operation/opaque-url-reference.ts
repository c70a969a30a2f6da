/**
 * Opaque URL reference: the name of an operation in URLs. It does not reveal the key, and cannot be computed from the key.
 *
 * A reference is the record's id, 16 bytes, encrypted as one block with a secret of the database: so it leads back to the
 * id without a look-up. Releases before schema 0012 showed the id itself, which is a hash of scope and key. That form is
 * read for records that are older than the secret, and written only if the store has no secret.
 *
 * @module
 */

import { createCipheriv, createDecipheriv } from 'node:crypto'
import type { ReferenceStore } from '../../contracts/store/operation/url-reference-store.ts'

/** Encrypted ones are longer by their first character. */
export const REFERENCE: RegExp = /^op_(2?)([A-Za-z0-9_-]{22})$/
/** One block is exactly one id, and no two ids are the same, so ECB reveals no pattern. */
const CIPHER = 'aes-256-ecb'

export function referenceOfId(id: string, secret: Uint8Array | undefined): string {
  const bytes = Buffer.from(id.replaceAll('-', ''), 'hex')
  if (secret === undefined) return `op_${bytes.toString('base64url')}`
  const cipher = createCipheriv(CIPHER, secret, null).setAutoPadding(false)
  return `op_2${cipher.update(bytes).toString('base64url')}`
}

/** undefined for anything but a reference, and for a name that this release would not give. */
export async function idOfReference(
  ref: string,
  secret: Uint8Array | undefined,
  store: ReferenceStore | undefined,
): Promise<string | undefined> {
  const [, form, encoded] = REFERENCE.exec(ref) ?? []
  if (encoded === undefined) return undefined
  const bytes = Buffer.from(encoded, 'base64url')
  if (form !== '') {
    if (secret === undefined) return undefined
    return uuidOf(createDecipheriv(CIPHER, secret, null).setAutoPadding(false).update(bytes))
  }
  const id = uuidOf(bytes)
  return secret === undefined || (await store?.isOlder(id)) === true ? id : undefined
}

function uuidOf(bytes: Buffer): string {
  const hex = bytes.toString('hex')
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20, 32)}`
}
