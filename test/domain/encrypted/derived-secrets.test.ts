/** Encryption keys also protect the stored fingerprints, and every record stays comparable while its key is there. */
import { describe, expect, onTestFinished, test } from 'vitest'
import type { EncryptionKeys } from '../../../src/adapters/frameworks/fetch/index.ts'
import { identify } from '../../../src/domain/operation/identity.ts'
import { withDerivedSecrets } from '../../../src/encryption/derived-secrets.ts'
import { keyRing } from '../../../src/encryption/key-ring.ts'
import { createOnce, type FingerprintSecrets, fingerprint } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { keyOf } from '../../support/scenes/card.ts'

const OLD = { current: 'a', keys: { a: keyOf(1) } }
const NEW = { current: 'b', keys: { a: keyOf(1), b: keyOf(2) } }
const WRONG = { current: 'a', keys: { a: keyOf(3) } }
const PIN = { pin: '4711' }

test('the derivation is a stored format', () => {
  const { current = '', keys = {} } = withDerivedSecrets(undefined, keyRing(OLD)) ?? {}
  expect([current, Buffer.from(keys[current] ?? []).toString('hex')]).toEqual([
    'a.12bb8d6a9580',
    '412ee3f9cd74f38f4e13b5857f357edb6c8c1a755132c8d926e5960e0ae05a08',
  ])
})

describe.for(['createOnce', 'a kind'])('with the encryption of %s', (owner) => {
  function shop() {
    const store = memory()
    function process(encryption: EncryptionKeys | undefined, secrets?: FingerprintSecrets) {
      const [shared, own] = owner === 'createOnce' ? [encryption] : [undefined, encryption]
      const once = createOnce({ store, encryption: shared, secrets, quiet: true })
      onTestFinished(() => once.close())
      const kind = once.define('pin', { encryption: own, key: () => 'card-1', handler: () => null })
      async function storedHash() {
        const { scope, key } = kind.job(PIN)
        const record = await store.operations.lookup(identify(scope, key).id)
        return Buffer.from(record?.fingerprint.value ?? [])
      }
      return { once, kind, storedHash }
    }
    return process
  }
  const guess = Buffer.from(fingerprint({ kind: 'pin', payload: PIN }).value)

  test.for(['add', 'run'])('T4: after %s, the stored fingerprint confirms no guess', async (way) => {
    const confirms = async (encryption?: EncryptionKeys) => {
      const { kind, storedHash } = shop()(encryption)
      await (way === 'add' ? kind.add(PIN) : kind.run(kind.job(PIN)))
      expect(await storedHash()).toHaveLength(32)
      return guess.equals(await storedHash())
    }
    expect([await confirms(), await confirms(OLD)]).toEqual([true, false])
  })

  test.for([
    ['encryption was switched on', [undefined], [OLD]],
    ['a rotation', [OLD], [NEW]],
    ['secrets were set under the same id', [OLD], [OLD, WRONG]],
    ['secrets were the only keys', [undefined, WRONG], [OLD, WRONG]],
  ] as const)('after %s, a duplicate and another payload are told apart', async ([, before, after]) => {
    const process = shop()
    await process(before[0], before[1]).kind.add(PIN)
    const { once, kind } = process(after[0], after[1])
    for (const state of ['waiting', 'finished']) {
      expect(await kind.add(PIN), state).toBe('exists')
      await expect(kind.add({ pin: '0000' })).rejects.toMatchObject({ code: 'IDEMPOTENCY_KEY_REUSED' })
      await (await once.work()).drain()
    }
  })

  test('a process with a wrong key or none lets its caller retry, and does not blame the payload', async () => {
    const process = shop()
    await process(OLD).kind.add(PIN)
    for (const keys of [WRONG, undefined])
      await expect(process(keys).kind.add(PIN)).rejects.toMatchObject({ code: 'SECRET_MISSING', retryable: true })
  })
})
