import { expect, onTestFinished, test } from 'vitest'
import { createOnce } from '../../../src/index.ts'
import type { BrokerHarness } from '../../../tools/conformance/broker/index.ts'
import { message, publish } from '../../../tools/conformance/broker/scene.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { kafkaHarness } from '../../support/harnesses/kafka.ts'
import { rabbitHarness } from '../../support/harnesses/rabbitmq.ts'
import { serviceBusHarness } from '../../support/harnesses/service-bus.ts'
import { sharedKafka } from '../../support/kafka.ts'
import { amqpUrl } from '../../support/rabbitmq.ts'

const ANN = { actor: 'ann', reason: 'outage' }
const CLAIM = 'a restart during a pause costs no delivery'

async function restartOn(harness: BrokerHarness): Promise<void> {
  const setup = await harness.open()
  const once = createOnce({ store: memory(), quiet: true })
  onTestFinished(() => once.close().then(() => setup.close()))
  const source = await setup.queue(['t'])
  const publisher = setup.broker.openPublisher({ publishTimeoutMs: 60_000 })
  await publisher.ready(AbortSignal.timeout(60_000))
  await publish(publisher, message('t'))
  await publisher.close()
  const redelivered: boolean[] = []
  const start = async () => {
    const consumer = once.consumer({
      name: 'billing',
      source,
      pollMs: 20,
      handle: (got) => void redelivered.push(got.message.redelivered),
    })
    await consumer.start()
    await consumer.drain()
    return consumer
  }
  await once.admin.pause({ consumer: 'billing' }, ANN)
  await (await start()).stop()
  expect((await (await start()).depth()).consumers).not.toBe(0)
  expect(redelivered).toEqual([])
  await once.admin.resume({ consumer: 'billing' }, ANN)
  await eventually('it has run', () => redelivered.length > 0)
  expect(redelivered).toEqual([false])
}

test.skipIf(amqpUrl === null)(`RabbitMQ: ${CLAIM}`, () => restartOn(rabbitHarness()))
test.skipIf(sharedKafka === undefined)(`Kafka: ${CLAIM}`, () => restartOn(kafkaHarness('kafkajs')))
test(`Service Bus: ${CLAIM}`, () => restartOn(serviceBusHarness(false, 60_000)))
