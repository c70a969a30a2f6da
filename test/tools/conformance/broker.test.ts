/**
 * The broker contract, kept by the in-process broker; RabbitMQ is in ./rabbitmq.heavy.test.ts.
 */

import { type BrokerHarness, brokerConformance } from '../../../tools/conformance/broker/index.ts'
import { memoryBroker } from '../../../tools/memory/broker/index.ts'
import { runConformance } from './run.ts'

const memory: BrokerHarness = {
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
      close: async () => {},
    }
  },
}

runConformance(brokerConformance, { 'broker contract on memory': memory })
