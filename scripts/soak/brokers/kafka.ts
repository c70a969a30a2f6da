/** Apache Kafka with kafkajs: one topic, whose partitions the consumers share. The topic itself is the record. */
import { Kafka, logLevel } from 'kafkajs'
import { kafka, kafkaTopic } from '../../../src/adapters/brokers/kafka/index.ts'
import type { Broker, Source } from '../../../src/contracts/broker/contract.ts'
import { pause } from '../../../src/shared/waiting.ts'
import { startKafka } from '../../../test/support/services/kafka.ts'
import { BROKER_LEASE_MS, EXCHANGE, PROJECTION, RECORD } from '../names.ts'
import type { Arrival, BrokerServer } from './server.ts'

const PARTITIONS = 4
const READ_MS = 60_000

const clientOf = (address: string) =>
  new Kafka({ brokers: [address], logLevel: logLevel.NOTHING, connectionTimeout: 30_000 })

export const brokerAt = (address: string): Broker => kafka(clientOf(address), { topic: EXCHANGE })
export const sourceAt = (address: string): Source =>
  kafkaTopic(clientOf(address), EXCHANGE, { group: PROJECTION, sessionTimeoutMs: BROKER_LEASE_MS })

export async function startServer(): Promise<BrokerServer> {
  const { brokers, stop } = await startKafka()
  const address = String(brokers[0])
  const admin = clientOf(address).admin()
  await admin.connect()
  await admin.createTopics({ topics: [{ topic: EXCHANGE, numPartitions: PARTITIONS }], waitForLeaders: false })

  const arrivals = async () => {
    const count = (await admin.fetchTopicOffsets(EXCHANGE)).reduce((sum, { high }) => sum + Number(high), 0)
    const read = new Map<string, Arrival>()
    const reader = clientOf(address).consumer({ groupId: RECORD, maxWaitTimeInMs: 100 })
    await reader.subscribe({ topic: EXCHANGE, fromBeginning: true })
    await reader.run({
      async eachMessage({ partition, message }) {
        read.set(`${partition}/${message.offset}`, JSON.parse(String(message.value)) as Arrival)
      },
    })
    // Records that are not read by then show as missing messages.
    for (const untilAt = performance.now() + READ_MS; read.size < count && performance.now() < untilAt;)
      await pause(100)
    await reader.disconnect()
    return [...read.values()]
  }
  return { address, appliesInOrder: true, arrivals, stop }
}
