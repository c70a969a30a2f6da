/**
 * Confirms: lets the demo see the broker's confirms before the relay does.
 *
 * @module
 */

import type { Broker } from '../../../src/contracts/broker/contract.ts'

export function watchingConfirms(broker: Broker, onConfirm: (messageId: string) => void): Broker {
  return {
    name: broker.name,
    openPublisher(options) {
      const publisher = broker.openPublisher(options)
      return {
        get state() {
          return publisher.state
        },
        publish: (message, settled) =>
          publisher.publish(message, (result) => {
            if (result.kind === 'confirmed') onConfirm(message.id)
            settled(result)
          }),
        ready: (signal) => publisher.ready(signal),
        close: () => publisher.close(),
      }
    },
  }
}
