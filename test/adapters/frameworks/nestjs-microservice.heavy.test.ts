/** Nest's own server for RabbitMQ on a real broker. Kafka's runs in ../../package/host-examples.release.test.ts. */
import 'reflect-metadata'
import { EventEmitter } from 'node:events'
import { Controller, Module } from '@nestjs/common'
import { NestFactory } from '@nestjs/core'
import { Ctx, EventPattern, type RmqContext, ServerRMQ, Transport } from '@nestjs/microservices'
import type amqp from 'amqplib'
import { expect, onTestFinished, test } from 'vitest'
import { eventReceiver } from '../../../src/adapters/frameworks/nestjs/index.ts'
import { createOnce } from '../../../src/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { amqpUrl, connect, eventually, uniqueName } from '../../support/rabbitmq.ts'

/** Nest reconnects through the package amqp-connection-manager. In its place this server gets one open channel. */
function serverOn(channel: amqp.Channel, options: object): ServerRMQ {
  const manager = Object.assign(new EventEmitter(), {
    createChannel({ setup }: { setup: (channel: amqp.Channel) => unknown }) {
      setup(channel)
      return channel
    },
    close() {},
  })
  class Server extends ServerRMQ {
    protected override loadPackage<Loaded>(): Loaded {
      return { connect: () => (setImmediate(() => manager.emit('connect')), manager) } as Loaded
    }
  }
  return new Server(options)
}

test.skipIf(amqpUrl === null)('events are acknowledged after their commit, and a failed one comes again', async () => {
  const connection = await connect()
  const [control, queue] = [await connection.createChannel(), uniqueName('nest')]
  const options = { queue, noAck: false, queueOptions: { durable: true, arguments: { 'x-queue-type': 'quorum' } } }
  onTestFinished(() => control.deleteQueue(queue).then(() => connection.close()))
  const store = memory()
  const bodies: unknown[] = []
  const inbox = createOnce({ store, quiet: true }).inbox({
    name: 'billing',
    eager: true,
    handlers: {
      paid({ message }) {
        if (message.id === 'b' && !message.redelivered) throw new Error('broken')
        bodies.push(message.body)
      },
    },
  })
  const receive = eventReceiver(inbox, { transport: Transport.RMQ, options })
  const outcomes: string[] = []
  class Orders {
    async paid(context: RmqContext) {
      outcomes.push((await receive(context)).outcome)
    }
  }
  Ctx()(Orders.prototype, 'paid', 0)
  EventPattern('paid')(Orders.prototype, 'paid', Object.getOwnPropertyDescriptor(Orders.prototype, 'paid') ?? {})
  Controller()(Orders)
  const module = class {}
  Module({ controllers: [Orders] })(module)
  const strategy = serverOn(await connection.createChannel(), options)
  const app = await NestFactory.createMicroservice(module, { strategy, logger: false, abortOnError: false })
  await app.listen()

  for (const [messageId, data] of [
    ['a', '{"account":9007199254740993}'],
    ['a', '{"account":9007199254740993}'],
    ['b', '"text"'],
    [undefined, '3'],
  ] as const) {
    control.sendToQueue(queue, Buffer.from(`{"pattern":"paid","data":${data}}`), messageId && { messageId })
  }
  await eventually('all have an outcome', () => outcomes.length === 4)
  await app.close()
  expect(outcomes.sort()).toEqual(['applied', 'applied', 'duplicate', 'quarantined'])
  expect(bodies).toEqual([{ account: 9_007_199_254_740_993n }, 'text'])
  // The closed channel has given back any event that it did not acknowledge.
  expect(await control.get(queue)).toBe(false)
})

test('a transport that cannot deliver again is refused at the start, and so is noAck by default', async () => {
  const inbox = createOnce({ store: memory() }).inbox({ name: 'billing', handle() {} })
  expect(() => eventReceiver(inbox, { transport: Transport.RMQ, options: { queue: 'a' } })).toThrow('noAck: false')
  expect(() => eventReceiver(inbox, { transport: Transport.REDIS })).toThrow('RMQ or KAFKA')
  await expect(eventReceiver(inbox, { transport: Transport.KAFKA })({ cents: 1 } as never)).rejects.toThrow('@Ctx()')
})
