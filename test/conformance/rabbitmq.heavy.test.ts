import { describe } from 'vitest'
import { brokerConformance } from '../../src/contracts/broker/conformance/index.ts'
import { amqpUrl } from '../rabbitmq.ts'
import { rabbitHarness } from './rabbitmq-harness.ts'
import { runConformance } from './run.ts'

// Each case has an exchange and queues of its own.
describe.skipIf(amqpUrl === null).concurrent('with a broker', () => {
  runConformance(brokerConformance, { 'broker contract on RabbitMQ': rabbitHarness() })
})
