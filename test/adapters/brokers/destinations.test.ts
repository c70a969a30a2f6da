/** The destinations that brokers name are the same for all replicas of a service. */
import { expect, test } from 'vitest'
import { asCloudEvents, routeByTopic } from '../../../src/adapters/brokers/index.ts'
import { kafka } from '../../../src/adapters/brokers/kafka/index.ts'
import { rabbitmq } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { serviceBus } from '../../../src/adapters/brokers/service-bus/index.ts'
import { sns, sqs } from '../../../src/adapters/brokers/sqs/index.ts'

/** No test connects, so any member may be a function that does nothing. */
const client = new Proxy({}, { get: (_, name) => (name === 'config' ? {} : () => {}), has: () => true }) as never
const rabbit = (exchange: string) => rabbitmq(() => Promise.reject(new Error('unused')), { exchange })

test('a destination has no host, region or account', () => {
  const brokers = [
    rabbit('shop'),
    kafka(client, { topic: 'shop' }),
    sqs(client, { queueUrl: 'http://127.0.0.1:1/123456789012/shop' }),
    sns(client, { topicArn: 'arn:aws:sns:eu-west-1:123456789012:shop' }),
    serviceBus(client, { entity: 'Shop' }),
  ]
  expect(brokers.flatMap(({ destinations }) => destinations)).toEqual([
    'rabbitmq exchange "shop"',
    'kafka topic "shop"',
    'sqs "shop"',
    'sns "shop"',
    'service-bus "shop"',
  ])
})

test('wrappers name the destinations of their brokers, and none if a function chooses one', () => {
  const both = routeByTopic({ a: asCloudEvents(rabbit('new'), { source: '/shop' }) }, rabbit('old'))
  expect(both.destinations).toEqual(['rabbitmq exchange "old"', 'rabbitmq exchange "new"'])
  expect(routeByTopic({ a: kafka(client, { topic: () => 'shop' }) }, rabbit('old')).destinations).toEqual([])
})
