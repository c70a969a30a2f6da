/** Conformance harness of Service Bus: a topic whose subscriptions filter by subject and forward to queues. */
import { serviceBus, serviceBusQueue } from '../../../src/adapters/brokers/service-bus/index.ts'
import type { BrokerHarness } from '../../../tools/conformance/broker/index.ts'
import { isRealNamespace, openNamespace } from '../azure/namespace.ts'
import { MESSAGE_BYTES_MAX } from '../azure/stand-in.ts'

export function serviceBusHarness(sessions: boolean, lockMs: number): BrokerHarness {
  return {
    lacks: (need) =>
      need === 'size-limit' || (need === 'disconnect' && !isRealNamespace) ? undefined : `it cannot show ${need}`,
    async open() {
      const namespace = await openNamespace()
      const { admin } = namespace
      const client = namespace.client()
      const entity = await namespace.topic()
      let subscriptions = 0
      return {
        broker: serviceBus(client, { entity, sessions }),
        payloadBytesMax: MESSAGE_BYTES_MAX,
        async queue(topics) {
          const queue = await namespace.queue({ requiresSession: sessions, lockDuration: `PT${lockMs / 1_000}S` })
          for (const subject of topics) {
            subscriptions += 1
            const defaultRuleOptions = { name: 'subject', filter: { subject } }
            await admin.createSubscription(entity, `s${subscriptions}`, { forwardTo: queue, defaultRuleOptions })
          }
          return serviceBusQueue(client, { queue, sessions, admin })
        },
        deadLetters: async ({ name }) => serviceBusQueue(client, { queue: `${name}/$DeadLetterQueue` }),
        async loseLocks() {
          for (const queue of namespace.standIn.entities.queues()) queue.endLocks()
        },
        disconnect: async () => namespace.standIn.cut(),
        block: () => Promise.reject(new Error('Service Bus does not block connections')),
        close: () => namespace.close(),
      }
    },
  }
}
