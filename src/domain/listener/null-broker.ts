/**
 * Null broker: both ends of a broker that has no queue, for a relay and for consumers that only work with the database.
 *
 * @module
 */

import type { Broker, PublishResult, Source } from '../../contracts/broker/contract.ts'
import { microtask } from '../../shared/fake-timer-safe-waits.ts'

const nothing = async (): Promise<void> => {}

export const NOT_TAKEN: PublishResult = { kind: 'returned', reason: 'no listener takes this topic' }

export const NO_BROKER: Broker = {
  name: 'listeners',
  openPublisher: () => ({
    state: { kind: 'open' },
    publish(_message, settled) {
      microtask(() => settled(NOT_TAKEN))
    },
    ready: nothing,
    close: nothing,
  }),
}

export const NO_SOURCE: Source = {
  name: 'outbox',
  subscribe: async () => ({
    state: { kind: 'open' },
    ack: () => 0,
    release: () => 0,
    pause: nothing,
    resume: nothing,
    stop: nothing,
    close: nothing,
  }),
}
