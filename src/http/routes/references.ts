/**
 * References: the name of an operation in URLs. It does not reveal the key, and cannot be computed from the key.
 *
 * A reference is the record's id, 16 bytes, encrypted as one block with a secret of the database: so it leads back to the
 * id without a look-up. Releases before schema 0012 showed the id itself, which is a hash of scope and key. That form is
 * read for records that are older than the secret, and written only if the store has no secret.
 *
 * @module
 */

import { createCipheriv, createDecipheriv } from 'node:crypto'
import type { ReferenceStore } from '../../contracts/store/reference.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { isOnceError } from '../../shared/errors.ts'
import { outageOf } from '../reports/outage.ts'

/** Encrypted ones are longer by their first character. */
const REF = /^op_(2?)([A-Za-z0-9_-]{22})$/
/** One block is exactly one id, and no two ids are the same, so ECB reveals no pattern. */
const CIPHER = 'aes-256-ecb'

export class References {
  readonly #store: ReferenceStore | undefined
  readonly #secret: Uint8Array | undefined
  /** false: `migrate` may bring the secret at any moment. */
  readonly isFinal: boolean

  private constructor(store: ReferenceStore | undefined, secret: Uint8Array | undefined, isFinal: boolean) {
    this.#store = store
    this.#secret = secret
    this.isFinal = isFinal
  }

  /** Reads the secret. If the tables are not up to date yet, references stay as they were. */
  static async read<Tx>({ store, reporter }: Engine<Tx>): Promise<References> {
    try {
      return new References(store.references, await store.references?.secret(), true)
    } catch (error) {
      if (!isOnceError(error, 'SCHEMA_MISSING')) throw error
      outageOf(reporter).reportIfServed(
        'reference-secret-missing',
        `the tables are missing or older than this release; run \`npx --no effectively-once migrate\`. (${error.message})`,
      )
      return new References(undefined, undefined, false)
    }
  }

  /** The reference of the record with this id. */
  of(id: string): string {
    const bytes = Buffer.from(id.replaceAll('-', ''), 'hex')
    if (this.#secret === undefined) return `op_${bytes.toString('base64url')}`
    const cipher = createCipheriv(CIPHER, this.#secret, null).setAutoPadding(false)
    return `op_2${cipher.update(bytes).toString('base64url')}`
  }

  /** The record's id of a reference; undefined for anything else, and for a name that this release would not give. */
  async idOf(ref: string): Promise<string | undefined> {
    const [, form, encoded] = REF.exec(ref) ?? []
    if (encoded === undefined) return undefined
    const bytes = Buffer.from(encoded, 'base64url')
    if (form !== '') {
      if (this.#secret === undefined) return undefined
      return uuidOf(createDecipheriv(CIPHER, this.#secret, null).setAutoPadding(false).update(bytes))
    }
    const id = uuidOf(bytes)
    return this.#secret === undefined || (await this.#store?.isOlder(id)) === true ? id : undefined
  }
}

function uuidOf(bytes: Buffer): string {
  const hex = bytes.toString('hex')
  return `${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20, 32)}`
}
