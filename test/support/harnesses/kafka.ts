/** Conformance harness of Kafka: a topic of one partition for each topic of a case, and a group for each queue. */
import { connect, type Socket } from 'node:net'
import { kafka, kafkaTopic } from '../../../src/adapters/brokers/kafka/index.ts'
import type { BrokerHarness, BrokerSetup, BrokerTraits } from '../../../tools/conformance/broker/index.ts'
import { createTopic, kafkaClient, kafkaName, sharedKafka } from '../kafka.ts'
import { type ClientName, clientOf } from '../kafka-clients.ts'

/** Below the adapter's `recordBytesMax`, so that the broker itself refuses. */
const TOPIC_BYTES_MAX = 300_000

export const kafkaTraits = (name: ClientName): BrokerTraits => ({
  shares: false,
  settlesSingly: false,
  handsOver: false,
  marksRedeliveries: false,
  reportsDisconnects: false,
  asksForParts: true,
  depth: name === 'kafkajs' ? ['lag', 'consumers'] : ['lag'],
  atMostOnce: name === 'kafkajs' ? 'sends' : 'refuses',
  timeoutMs: 90_000,
})

export function kafkaHarness(name: ClientName): BrokerHarness {
  return {
    lacks(need) {
      if (need === 'block' || need === 'length-limit') return 'Kafka neither blocks producers nor has full topics'
      return need === 'disconnect' && name === 'confluent'
        ? 'its sockets are native; the faults use a proxy'
        : undefined
    },
    open: async () => setupOf(name),
  }
}

function setupOf(name: ClientName): BrokerSetup {
  const prefix = kafkaName('case')
  const topicOf = (topic: string) => `${prefix}.${topic}`
  const sockets: Socket[] = []
  const client =
    name === 'confluent'
      ? clientOf(name, sharedKafka?.brokers ?? [])
      : kafkaClient({
          socketFactory({ host, port, onConnect }) {
            const socket = connect({ host, port, noDelay: true }, onConnect)
            sockets.push(socket)
            return socket
          },
        })
  const created = new Set<string>()
  return {
    broker: kafka(client, { topic: ({ topic }) => topicOf(topic) }),
    payloadBytesMax: TOPIC_BYTES_MAX,
    async queue(topics) {
      for (const topic of topics.filter((one) => !created.has(one))) {
        created.add(topic)
        await createTopic({ name: topicOf(topic), config: { 'max.message.bytes': String(TOPIC_BYTES_MAX) } })
      }
      return kafkaTopic(client, topics.map(topicOf), { group: kafkaName('group') })
    },
    async disconnect() {
      for (const socket of sockets.splice(0)) socket.destroy(new Error('network failure made by a test'))
    },
    block: () => Promise.reject(new Error('Kafka does not block')),
    close: async () => {},
  }
}
