/**
 * Operation URL references: the names of operations in URLs, with the secret that a process has read for them.
 *
 * @module
 */

import type { ReferenceStore } from '../../contracts/store/operation/url-reference-store.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import { idOfReference, referenceOfId } from '../../domain/operation/opaque-url-reference.ts'
import { isOnceError } from '../../shared/errors.ts'
import { outageOf } from '../reports/outage.ts'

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
    return referenceOfId(id, this.#secret)
  }

  /** The record's id of a reference; undefined for anything else, and for a name that this release would not give. */
  idOf(ref: string): Promise<string | undefined> {
    return idOfReference(ref, this.#secret, this.#store)
  }
}
