import { describe } from 'vitest'
import { brokerCases } from '../../../tools/conformance/broker/index.ts'
import { kafkaHarness, kafkaTraits } from '../../support/harnesses/kafka.ts'
import { sharedKafka } from '../../support/kafka.ts'
import { runConformance, withLeftOut } from './run.ts'

// Each case has topics and groups of its own.
describe.skipIf(sharedKafka === undefined).concurrent('with Kafka', () => {
  runConformance(
    withLeftOut(brokerCases(kafkaTraits('kafkajs'))),
    { 'broker contract with kafkajs': kafkaHarness('kafkajs') },
    ['kafka'],
  )
})
