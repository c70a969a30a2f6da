/** A real dead letter of RabbitMQ, from a sender that sets no time, is resubmitted after the purge of its mark. */
import amqp from 'amqplib'
import { expect, test } from 'vitest'
import { quorumQueue, rabbitmqQueue } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { amqpUrl, connect, eventually, uniqueName } from '../../support/rabbitmq.ts'
import { DAY_MS } from './old-keys.ts'

test.skipIf(amqpUrl === null)('R39: a dead letter that is resubmitted a month later waits for a redrive', async () => {
  const store = memory()
  const once = createOnce({ store, quiet: true })
  const queue = uniqueName('late')
  const source = rabbitmqQueue(() => amqp.connect(String(amqpUrl)), queue, { topology: [quorumQueue(queue)] })
  let applied = 0
  const consumer = once.consumer({ name: 'billing', source, whenExpired: 'keep', pollMs: 20, handle: () => applied++ })
  const connection = await connect()
  try {
    await consumer.start()
    const channel = await connection.createChannel()
    const dead = await channel.assertQueue('', { exclusive: true })
    const toDead = { exclusive: true, messageTtl: 0, deadLetterExchange: '', deadLetterRoutingKey: dead.queue }
    const dying = await channel.assertQueue('', toDead)
    for (const to of [queue, dying.queue]) channel.sendToQueue(to, Buffer.from('{}'), { messageId: 'm-1' })
    const letter = await new Promise<amqp.ConsumeMessage | null>((resolve) => {
      void channel.consume(dead.queue, resolve, { noAck: true })
    })
    await eventually('the first copy is committed', () => applied === 1)
    await consumer.drain()

    store.database.advance(30 * DAY_MS)
    await once.admin.purge()
    channel.sendToQueue(queue, Buffer.from('{}'), letter?.properties)
    await eventually('it is kept', async () => (await once.admin.quarantined()).inbox.length === 1)
    const [entry] = (await once.admin.quarantined()).inbox
    expect([applied, entry]).toMatchObject([1, { reason: 'expired', lastError: expect.stringContaining('30 days') }])
    await once.admin.redriveMessages({ inbox: [String(entry?.id)] }, { actor: 'ann', reason: 'wanted' })
    await eventually('it is applied', () => applied === 2)
  } finally {
    await consumer.stop()
    await connection.close()
  }
})
