/**
 * Key ring: the keys that stored data is encrypted with, by id, so that they can be rotated.
 *
 * @module
 */

import { readKeys } from '../shared/encryption-key-options.ts'
import { excusedInBuild } from '../shared/next-build.ts'
import { booleanOption } from '../shared/options.ts'

/**
 * Keys that stored data is encrypted with. Rotate: add a key, make it current, and keep the old one as long as data that was
 * written with it is read (docs/operate/data.md).
 *
 * @remarks
 * With encryption, `once.statement` takes four round trips instead of one, because its rows pass through your process.
 *
 * Hashes and links stay readable: the links of an operation, short hashes of the scopes and messages that have caused a job, and the
 * counts of repeats. A call stores short hashes of its reference and of the provider's id. Without the key, these show only which
 * calls have the same reference or id, and `erase` removes them.
 *
 * A wrong key under the right id counts as missing. In a process that lacks a key:
 *
 * - a relay leaves its lanes, and checks again every 10 seconds. `drain()` throws, and the command `relay` exits with 1;
 * - a consumer treats a duplicate as a mismatch;
 * - `resolve` with a result, `finish`, `show --data`, `compare`, the filter `--error`, and `erase` by header, field or ordering key
 *   fail with SECRET_MISSING;
 * - `list` and `show` print the key's id in place of an error text. `redrive`, `discard`, `undo` and `purge` work.
 */
export interface EncryptionKeys {
  /** Id of the key for new records. */
  readonly current: string
  /** Keys by id, 32 bytes each; ids are 1 to 32 letters, digits, `.`, `_`, `-`. */
  readonly keys: Readonly<Record<string, Uint8Array>>
  /**
   * Refuse stored data that is not encrypted, so that it cannot be replaced in the table without a key. Set this after
   * everything that was stored before the encryption has expired. Default false.
   *
   * @remarks
   * Reading a plain outcome then fails with RESULT_UNAVAILABLE, and a plain message is quarantined.
   */
  readonly refusePlain?: boolean | undefined
}

/** A checked key ring. A Map: no id from a row reaches a prototype (T10). */
export interface KeyRing {
  readonly current: string
  readonly keys: ReadonlyMap<string, Uint8Array>
  readonly refusePlain: boolean
  /** `createOnce` has `encryption`, so everything is encrypted. */
  readonly isEverywhere?: true
}

export const KEY_BYTES = 32

/**
 * Checks the option `encryption`. A build gets an empty ring in place of the error, and nothing can be stored with that.
 *
 * @throws {TypeError} naming the option, never a key.
 */
export function keyRing(encryption: EncryptionKeys): KeyRing {
  const rules = { bytesMin: KEY_BYTES, isExact: true, others: ['refusePlain'] }
  const keys = excusedInBuild(() => readKeys('encryption', encryption, rules)) ?? new Map()
  const refusePlain = booleanOption('encryption.refusePlain', encryption.refusePlain, false)
  return { current: encryption.current, keys, refusePlain }
}

/** The ring of a route or a kind. It writes with its own keys if it has some, and also reads with those of `createOnce`. */
export function ringWithin(shared: KeyRing | undefined, encryption: EncryptionKeys | undefined): KeyRing | undefined {
  if (encryption === undefined) return shared
  const own = keyRing(encryption)
  if (shared === undefined) return own
  const keys = new Map([...shared.keys, ...own.keys])
  return { ...shared, current: own.current, keys, refusePlain: own.refusePlain || shared.refusePlain }
}
