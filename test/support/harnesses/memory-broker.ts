/** Conformance harness of the memory broker. */
import type { BrokerHarness } from '../../../tools/conformance/broker/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'

export const memoryHarness: BrokerHarness = {
  lacks: () => undefined,
  async open() {
    const payloadBytesMax = 1_000_000
    const broker = memoryBroker({ messageBytesMax: payloadBytesMax })
    let queues = 0
    return {
      broker,
      payloadBytesMax,
      async queue(topics, options = {}) {
        queues += 1
        broker.queue(`queue-${queues}`, { topics, ...options })
        return broker.source(`queue-${queues}`)
      },
      disconnect: async () => broker.disconnect(),
      block: async (on) => (on ? broker.block() : broker.recover()),
      deadLetters: async ({ name }) => broker.source(`${name}.dead`),
      refuseNext: async (count) => broker.nackNext(count),
      close: async () => {},
    }
  },
}
