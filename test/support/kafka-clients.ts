/** Both Kafka clients behind one function, for tests and for the processes that they start. */
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { Kafka, logLevel, type SASLOptions } from 'kafkajs'
import { CONFLUENT } from '../../scripts/servers/confluent.ts'
import { folderOf } from '../../scripts/servers/programs.ts'
import type { KafkaClient } from '../../src/adapters/brokers/kafka/index.ts'
import { installedServer } from './services/installed.ts'

export type ClientName = 'kafkajs' | 'confluent'

/** For release tests. */
export const installedClients = (): ClientName[] =>
  installedServer('confluent') === undefined ? ['kafkajs'] : ['kafkajs', 'confluent']

/** @param native - Settings of librdkafka. */
export function clientOf(name: ClientName, brokers: string[], sasl?: SASLOptions, native: object = {}): KafkaClient {
  const config = { brokers, logLevel: logLevel.NOTHING, connectionTimeout: 30_000, ...(sasl && { sasl }) }
  if (name === 'kafkajs') return new Kafka(config)
  const load = createRequire(join(folderOf('confluent') ?? '', 'package.json'))
  const { KafkaJS } = load(CONFLUENT) as { KafkaJS: { Kafka: new (config: object) => KafkaClient } }
  // This client adds ten seconds, and reports a refused login only after all of them.
  return new KafkaJS.Kafka({ ...native, kafkaJS: { ...config, connectionTimeout: 1_000 } })
}
