/**
 * Reference store contract: a reference names an operation in URLs without revealing its key.
 *
 * @module
 */

export interface ReferenceStore {
  /** 32 bytes, made at random once and the same for every process on this database. */
  secret(): Promise<Uint8Array>
  /** Whether the record is older than the secret, so that the name that earlier releases gave it may still be in use. */
  isOlder(id: string): Promise<boolean>
}
