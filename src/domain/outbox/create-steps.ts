/**
 * Makes the steps of a relay of your own. Their code is loaded at the first of them.
 *
 * @module
 */

import type { OutboxStore } from '../../contracts/store/outbox.ts'
import { FirstUse } from '../../shared/first-use.ts'
import type { RelaySteps } from './steps.ts'

/**
 * Creates the steps of a relay of your own, for `postgres(pool).outbox`.
 *
 * @throws {TypeError} The argument is not an outbox.
 */
export function createRelaySteps(store: OutboxStore): RelaySteps {
  if (typeof store?.acquire !== 'function') {
    throw new TypeError("createRelaySteps takes a store's outbox, such as postgres(pool).outbox")
  }
  const steps = new FirstUse(async () => (await import('./steps.ts')).makeSteps(store))
  return {
    claimBatch: async (options) => await (await steps.get()).claimBatch(options),
    markPublished: async (ids, leaseToken) => await (await steps.get()).markPublished(ids, leaseToken),
    releaseForRetry: async (id, leaseToken, error) => await (await steps.get()).releaseForRetry(id, leaseToken, error),
  }
}
