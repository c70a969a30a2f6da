/**
 * Child keys: the keys of children whose kind has no `key`.
 *
 * After a restore a parent may run again without its steps, and its list may have shifted. Its children must then get the same keys, and
 * with them the same provider keys. So a key depends on the parent's run, the step, the payload and its number among equal payloads.
 *
 * @module
 */

import { storedFingerprint } from '../../../fingerprint/stored.ts'
import { hash, randomUUID } from '../../../shared/crypto.ts'
import { type OwnerEngine } from '../encryption/owner-engine.ts'
import { isTickKey } from '../naming/tick-key.ts'

const CHILD_KEY = /^child:[0-9a-f]{32}:\d+$/
const HASH_CHARS = 32

/**
 * Names this step of this run. A key can run again after its retention, while the earlier children still exist, so the run is known by
 * its start. The key of a tick or of a child names one run by itself, and a restore may start such a job again at another time.
 */
export async function seedOf<Tx>(engine: OwnerEngine<Tx>, id: string, key: string, step: string): Promise<string> {
  const isOnlyRun = CHILD_KEY.test(key) || isTickKey(key)
  // A store of the application does not give that time.
  const run = isOnlyRun ? '' : ((await engine.store.jobs.find(id))?.startedAtMs ?? randomUUID())
  const value = hash('sha256', JSON.stringify([id, run, step]), 'buffer')
  // Without a secret, the id of a child would confirm a guess of its encrypted payload. A derived secret would change the keys with
  // each new encryption key, and a restore across that change would pay twice.
  return Buffer.from(storedFingerprint({ value, mode: 'canonical' }, engine.givenSecrets).value).toString('hex')
}

export function childKeys(seed: string, payloads: readonly unknown[]): string[] {
  const counts = new Map<string, number>()
  return payloads.map((payload) => {
    const digest = hash('sha256', seed + JSON.stringify([payload], inOrder), 'hex').slice(0, HASH_CHARS)
    const number = counts.get(digest) ?? 0
    counts.set(digest, number + 1)
    return `child:${digest}:${number}`
  })
}

export function inOrder(_name: string, value: unknown): unknown {
  if (typeof value === 'bigint') return String(value)
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).sort(([one], [other]) => (one < other ? -1 : 1)))
}
