import { describe } from 'vitest'
import { brokerCases } from '../../../tools/conformance/broker/index.ts'
import { rabbitHarness } from '../../support/harnesses/rabbitmq.ts'
import { amqpUrl } from '../../support/rabbitmq.ts'
import { runConformance, withLeftOut } from './run.ts'

// Each case has an exchange and queues of its own.
describe.skipIf(amqpUrl === null).concurrent('with a broker', () => {
  const cases = brokerCases({
    countsDeliveries: true,
    atMostOnce: 'sends',
    rejects: true,
    depth: ['ready', 'consumers', 'deadLetters'],
  })
  runConformance(withLeftOut(cases), { 'broker contract on RabbitMQ': rabbitHarness() }, ['rabbitmq'])
})
