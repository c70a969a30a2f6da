/**
 * Stored fingerprints: the form that goes into the database, and how a payload is compared with it.
 *
 * An unkeyed hash of a card number or an amount can be guessed by any reader of the table (T4), so with secrets the HMAC of
 * the fingerprint is stored, together with the id of its key. Rotation: add the new key, make it current, and keep the old
 * one as long as records made with it live. A record whose key is gone is unreadable: then nothing is known about its
 * payload, and it is neither replayed nor run again.
 *
 * Without secrets, the idempotency key of a request or transaction takes their place. A finished record has only a hash of it.
 *
 * @module
 */

import type { KeyObject } from 'node:crypto'
import { createHmac, createSecretKey, hash, timingSafeEqual } from '../shared/crypto.ts'
import { readKeys } from '../shared/encryption-key-options.ts'
import { excusedInBuild } from '../shared/next-build.ts'
import type { Difference } from './difference.ts'
import type { Fingerprint, FingerprintMode } from './fingerprint.ts'

/** Secrets for stored fingerprints. To rotate them, pass a new object. */
export interface FingerprintSecrets {
  /** Id of the secret for new records. */
  readonly current: string
  /** Secrets by id, at least 16 bytes each. Ids are 1 to 32 letters, digits, `.`, `_` or `-`. */
  readonly keys: Readonly<Record<string, Uint8Array>>
}

export interface StoredFingerprint {
  /** 32 bytes: the fingerprint, or its keyed hash if `keyId` is not null. */
  readonly value: Uint8Array
  readonly mode: FingerprintMode
  /** Id of the secret; `*` for the operation's own key; null if none was used. */
  readonly keyId: string | null
  /** Encrypted digests of the payload's members. If a store drops them, a mismatch names no members. */
  readonly memberDigests?: Uint8Array | undefined
}

/** The fingerprint of an attempt. It has `members` if `secrets` or `ignoreMembers` are set (./members/compare-members.ts). */
export interface AskedFingerprint extends Fingerprint {
  /** The idempotency key, if it may take the place of missing secrets. @internal */
  readonly key?: string | undefined
  /** Those of other payloads with the same meaning. @internal */
  readonly sameAs?: () => readonly Fingerprint[]
  /** Of a kind or route with its own `encryption`. They take the place of those of `createOnce`, which they include. @internal */
  readonly secrets?: (() => FingerprintSecrets) | undefined
  readonly members?:
    | {
        digests(fingerprint: Uint8Array, secrets: FingerprintSecrets): Uint8Array
        repeats(stored: StoredFingerprint, secrets: FingerprintSecrets | undefined, key?: string): boolean
        differenceFrom(stored: StoredFingerprint, secrets: FingerprintSecrets | undefined): Difference
      }
    | undefined
}

/** `unreadable`: the stored one cannot be compared (its key is not in the ring, or it is damaged). Fail closed. */
export type FingerprintMatch = 'same' | 'other' | 'unreadable'

/**
 * Checks secrets early, so that a wrong ring stops the start and not the first request.
 *
 * @throws {TypeError} naming the option, never a secret.
 */
export function validateFingerprintSecrets(secrets: FingerprintSecrets): void {
  excusedInBuild(() => ringOf(secrets))
}

/**
 * The form that is stored with a record.
 *
 * @throws {TypeError} if `secrets` are malformed.
 */
export function storedFingerprint(print: AskedFingerprint, shared: FingerprintSecrets | undefined): StoredFingerprint {
  const secrets = print.secrets?.() ?? shared
  if (secrets === undefined) {
    const { value, mode, key } = print
    return key === undefined ? { value, mode, keyId: null } : { value: underKey(print, key), mode, keyId: OWN_KEY }
  }
  const ring = ringOf(secrets)
  const stored = { value: keyed(print, ring.current), mode: print.mode, keyId: ring.currentId }
  return print.members ? { ...stored, memberDigests: print.members.digests(stored.value, secrets) } : stored
}

/**
 * Whether a payload is the one that a record was made with. Compares in constant time. Records stored without a key
 * stay comparable after secrets are introduced.
 *
 * @throws {TypeError} if `secrets` are malformed.
 */
export function matchesStored(
  print: Fingerprint,
  stored: Pick<StoredFingerprint, 'value' | 'keyId'>,
  secrets: FingerprintSecrets | undefined,
  ownKey?: string,
): FingerprintMatch {
  if (stored.value.byteLength !== FINGERPRINT_BYTES) return 'unreadable'
  if (stored.keyId === null) return timingSafeEqual(print.value, stored.value) ? 'same' : 'other'
  if (stored.keyId === OWN_KEY) {
    // Without `ownKey` it is a job's payload, or null. Neither is stored in this form.
    return ownKey !== undefined && timingSafeEqual(underKey(print, ownKey), stored.value) ? 'same' : 'other'
  }
  const key = secrets === undefined ? undefined : ringOf(secrets).keys.get(stored.keyId)
  if (key === undefined) return 'unreadable'
  return timingSafeEqual(keyed(print, key), stored.value) ? 'same' : 'other'
}

const FINGERPRINT_BYTES = 32
const SECRET_BYTES_MIN = 16
/** Keeps these HMACs apart from others that the application makes with the same secret. */
const LABEL_STORED = 'effectively-once stored fingerprint 1\n'
/** Marks a fingerprint that is stored under the operation's key. No secret can have this id. */
const OWN_KEY = '*'

/** One call into OpenSSL, because every request pays for it. The fingerprint has a fixed length, so the parts cannot shift. */
function underKey({ value }: Fingerprint, key: string): Uint8Array {
  return hash('sha256', `${LABEL_STORED}${Buffer.from(value).toString('hex')}${key}`, 'buffer')
}

function keyed(print: Fingerprint, key: KeyObject): Uint8Array {
  return createHmac('sha256', key).update(LABEL_STORED).update(print.value).digest()
}

interface SecretRing {
  readonly currentId: string
  readonly current: KeyObject
  /** A Map: no key id from a row can reach a prototype. (T10) */
  readonly keys: ReadonlyMap<string, KeyObject>
}

const rings = new WeakMap<FingerprintSecrets, SecretRing>()

export function ringOf(secrets: FingerprintSecrets): SecretRing {
  const known = rings.get(secrets)
  if (known !== undefined) return known
  const ring = ringFrom(secrets)
  rings.set(secrets, ring)
  return ring
}

function ringFrom(secrets: FingerprintSecrets): SecretRing {
  const read = readKeys('secrets', secrets, { bytesMin: SECRET_BYTES_MIN })
  const keys = new Map([...read].map(([id, bytes]) => [id, createSecretKey(bytes)]))
  return { currentId: secrets.current, current: keys.get(secrets.current) as KeyObject, keys }
}
