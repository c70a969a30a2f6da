/**
 * Makes the steps of a relay of your own. Their code is loaded at the first of them.
 *
 * @module
 */

import type { OutboxStore } from '../../contracts/store/outbox/outbox-store.ts'
import { type EncryptionKeys, keyRing } from '../../encryption/key-ring.ts'
import { Lazy } from '../../shared/lazy.ts'
import { booleanOption, refuseUnknownOptions } from '../../shared/options.ts'
import type { RelaySteps } from './custom-relay-steps.ts'

/**
 * Creates the steps of a relay of your own, for `postgres(pool).outbox`.
 *
 * @param options.encryption - The same as `encryption` of `createOnce`.
 * @param options.stopKeyOnQuarantine - Whether a message in quarantine stops later messages with its ordering key. Default true.
 * @throws {TypeError} The argument is not an outbox.
 */
export function createRelaySteps(
  store: OutboxStore,
  options: {
    readonly encryption?: EncryptionKeys | undefined
    readonly stopKeyOnQuarantine?: boolean | undefined
  } = {},
): RelaySteps {
  if (typeof store?.acquire !== 'function') {
    throw new TypeError("createRelaySteps takes a store's outbox, such as postgres(pool).outbox")
  }
  refuseUnknownOptions('createRelaySteps', options, ['encryption', 'stopKeyOnQuarantine'])
  const stopsKey = booleanOption('createRelaySteps: stopKeyOnQuarantine', options.stopKeyOnQuarantine, true)
  const ring = options.encryption && { ...keyRing(options.encryption), isEverywhere: true as const }
  const steps = new Lazy(async () => (await import('./custom-relay-steps.ts')).makeSteps(store, ring, stopsKey))
  return {
    claimBatch: async (claim) => await (await steps.get()).claimBatch(claim),
    markPublished: async (ids, leaseToken) => await (await steps.get()).markPublished(ids, leaseToken),
    releaseForRetry: async (id, leaseToken, error) => await (await steps.get()).releaseForRetry(id, leaseToken, error),
  }
}
