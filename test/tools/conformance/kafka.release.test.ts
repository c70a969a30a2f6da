import { describe } from 'vitest'
import { brokerCases } from '../../../tools/conformance/broker/index.ts'
import { kafkaHarness, kafkaTraits } from '../../support/harnesses/kafka.ts'
import { sharedKafka } from '../../support/kafka.ts'
import { installedServer } from '../../support/services/installed.ts'
import { runConformance, withLeftOut } from './run.ts'

describe
  .skipIf(sharedKafka === undefined || installedServer('confluent') === undefined)
  .concurrent('with Kafka', () => {
    const harnesses = { "broker contract with Confluent's client": kafkaHarness('confluent') }
    runConformance(withLeftOut(brokerCases(kafkaTraits('confluent'))), harnesses, ['kafka', 'kafka-confluent'])
  })
