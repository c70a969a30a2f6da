/**
 * Derived secrets: each encryption key also gives a fingerprint secret. Otherwise a reader of the table could test guesses of an
 * encrypted payload against its plain hash (T4).
 *
 * @module
 */

import type { FingerprintSecrets } from '../fingerprint/stored.ts'
import { createHmac, createSecretKey } from '../shared/crypto.ts'
import type { KeyRing } from './key-ring.ts'

/** With the dot, the 32 characters of an id. */
const NAME_CHARS = 19
const CHECK_CHARS = 12

/** New records use the current secret of `given`, if there is one. The derived ones stay, for the records from before it was set. */
export function withDerivedSecrets(
  given: FingerprintSecrets | undefined,
  ring: KeyRing | undefined,
): FingerprintSecrets | undefined {
  const currentKey = ring?.keys.get(ring.current)
  if (ring === undefined || currentKey === undefined) return given
  const derived = Array.from(ring.keys, ([id, key]) => [secretId(id, key), derive(key, 'secret')] as const)
  return {
    current: given?.current ?? secretId(ring.current, currentKey),
    keys: { ...Object.fromEntries(derived), ...given?.keys },
  }
}

/** It depends on the key too. So a wrong key under the right id counts as missing, and is not taken for another payload. */
function secretId(keyId: string, key: Uint8Array): string {
  return `${keyId.slice(0, NAME_CHARS)}.${derive(key, 'id').toString('hex').slice(0, CHECK_CHARS)}`
}

function derive(key: Uint8Array, use: 'secret' | 'id'): Buffer {
  return createHmac('sha256', createSecretKey(key)).update(`effectively-once derived ${use} 1\n`).digest()
}
