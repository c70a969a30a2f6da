/** Messages that were moved, compressed or nested by others, and dead letters that an operator looks at. */
import { brotliCompressSync } from 'node:zlib'
import amqp from 'amqplib'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import { isSince, peerFacts } from '../../../../src/adapters/brokers/rabbitmq/amqp.ts'
import {
  quorumQueue,
  type RabbitQueueOptions,
  rabbitmqQueue,
  topicExchange,
} from '../../../../src/adapters/brokers/rabbitmq/index.ts'
import type { ConnectionState, Delivery } from '../../../../src/contracts/broker/contract.ts'
import type { RabbitService } from '../../../../tools/services/rabbitmq.ts'
import { memoryHarness } from '../../../support/harnesses/memory.ts'
import { canStartNode, eventually, uniqueName } from '../../../support/rabbitmq.ts'
import { openScene } from '../../../support/scenes/inbox.ts'
import { startChosenRabbit } from '../../../support/services/versions.ts'

describe.skipIf(!canStartNode)('RabbitMQ with the shovel plugin', () => {
  let node: RabbitService
  let admin: amqp.ChannelModel
  let channel: amqp.ConfirmChannel
  const connect = () => amqp.connect(node.url)
  const brokerIsSince = (major: number, minor?: number) => isSince(peerFacts(admin).version, major, minor)

  beforeAll(async () => {
    node = await startChosenRabbit({ plugins: ['rabbitmq_shovel'] })
    admin = await connect()
    channel = await admin.createConfirmChannel()
  }, 120_000)

  afterAll(async () => {
    await admin?.close()
    await node?.stop()
  })

  async function subscribe(queue: string, options: RabbitQueueOptions = { topology: [quorumQueue(queue)] }) {
    const deliveries: Delivery[] = []
    const subscription = await rabbitmqQueue(connect, queue, options).subscribe(
      { prefetch: 10, onDelivery: (delivery) => void deliveries.push(delivery) },
      AbortSignal.timeout(20_000),
    )
    onTestFinished(() => subscription.close())
    return { subscription, deliveries }
  }

  async function take(from: amqp.Channel, queue: string): Promise<amqp.GetMessage> {
    const taken: amqp.GetMessage[] = []
    await eventually(`a message in ${queue}`, async () => {
      const message = await from.get(queue)
      return message !== false && taken.push(message) > 0
    })
    return taken[0] as amqp.GetMessage
  }

  /** The shovel that "Move messages" of the management page creates. */
  async function move(from: string, to: string): Promise<void> {
    const ends = { 'src-uri': 'amqp://', 'src-queue': from, 'dest-uri': 'amqp://', 'dest-queue': to }
    await node.ctl('set_parameter', 'shovel', from, JSON.stringify({ ...ends, 'dest-add-forward-headers': true }))
  }

  test('dead letters that are moved back keep their id, type, topic and ordering key, and a repeat is a duplicate', async () => {
    const [exchange, queue] = [uniqueName('exchange'), uniqueName('queue')]
    const topology = [topicExchange(exchange), quorumQueue(queue, { bindings: [{ exchange, pattern: 'order.#' }] })]
    await (await subscribe(queue, { topology })).subscription.close()
    const relayed = { type: 'order.paid', headers: { 'eo-created-at': 1, 'eo-ordering-key': 'o-7' } }
    const publish = () => {
      channel.publish(exchange, 'order.paid', Buffer.from('{}'), { messageId: 'ours', ...relayed })
      channel.publish(exchange, 'order.sent', Buffer.from('{}'), { messageId: 'foreign' })
    }
    publish()
    channel.reject(await take(channel, queue), false)
    channel.reject(await take(channel, queue), false)
    await move(`${queue}.dead`, queue)

    const scene = await openScene(memoryHarness)
    onTestFinished(() => scene.close())
    const seen: Record<string, unknown> = {}
    await scene.consume({
      source: rabbitmqQueue(connect, queue, { topology }),
      handle: ({ message: { id, type, topic, orderingKey, headers } }) => {
        seen[id] = [type, topic, orderingKey, 'x-shovelled' in headers]
      },
    })
    await eventually('both are applied', () => scene.reported('applied').length === 2)
    expect(seen).toEqual({
      ours: ['order.paid', 'order.paid', 'o-7', true],
      foreign: ['order.sent', 'order.sent', undefined, true],
    })
    publish()
    await eventually('both are recognised', () => scene.reported('duplicate').length === 2)
  }, 60_000)

  test('a dead letter is still there after 25 looks', async () => {
    const queue = uniqueName('queue')
    const { subscription } = await subscribe(queue)
    expect(subscription.state).toEqual({ kind: 'open', warning: undefined })
    channel.sendToQueue(`${queue}.dead`, Buffer.from('{}'))
    for (let look = 0; look <= 25; look += 1) channel.reject(await take(channel, `${queue}.dead`), true)
  }, 60_000)

  test('a queue of dead letters from an earlier release is used, and the policy of its warning protects it', async () => {
    const queue = uniqueName('queue')
    await channel.assertQueue(`${queue}.dead`, { arguments: { 'x-queue-type': 'quorum' } })
    const warning = brokerIsSince(4) ? expect.stringContaining('{"delivery-limit":1000000}') : undefined
    expect((await subscribe(queue)).subscription.state).toEqual({ kind: 'open', warning })
    const configured = await subscribe(queue, { topology: [quorumQueue(queue)], deadLetters: 'configured' })
    expect(configured.subscription.state).toEqual({ kind: 'open', warning: undefined })

    await node.ctl(
      'set_policy',
      '--apply-to',
      'queues',
      'dead-letters',
      `^${queue}[.]dead$`,
      '{"delivery-limit":1000000}',
    )
    channel.sendToQueue(`${queue}.dead`, Buffer.from('{}'))
    for (let look = 0; look <= 25; look += 1) channel.reject(await take(channel, `${queue}.dead`), true)
  }, 60_000)

  test('a queue that is deleted while a message is handled causes no warning about slow handlers', async () => {
    const queue = uniqueName('queue')
    const { subscription, deliveries } = await subscribe(queue)
    channel.sendToQueue(queue, Buffer.from('{}'))
    await eventually('the delivery', () => deliveries.length === 1)
    const before = subscription.state
    await channel.deleteQueue(queue)
    await eventually('open again', () => subscription.state !== before && subscription.state.kind === 'open')
    expect(subscription.state).toEqual({ kind: 'open', warning: undefined })
  })

  test('a compressed message is read again after it has waited', async () => {
    const queue = uniqueName('queue')
    const scene = await openScene(memoryHarness)
    onTestFinished(() => scene.close())
    const bodies: unknown[] = []
    await scene.consume({
      source: rabbitmqQueue(connect, queue, { topology: [quorumQueue(queue)] }),
      handle: ({ message }) => {
        if (bodies.push([message.body, message.contentEncoding]) === 1) throw new Error('the first attempt fails')
      },
    })
    channel.sendToQueue(queue, brotliCompressSync('7'), { messageId: 'm', contentEncoding: 'br' })
    await eventually('it is applied', () => scene.reported('applied').length === 1)
    expect(bodies).toEqual(Array(2).fill([7, 'br']))
  })

  test.each(['A', 'F'])(
    'headers with 9,000 levels of type %s are delivered, as bytes from level 256 on',
    async (type) => {
      const queue = uniqueName('queue')
      const { deliveries } = await subscribe(queue)
      // amqplib cannot encode them either, so they are sent as bytes whose type is changed on the way to the socket.
      const level = type === 'A' ? 5 : 6
      const nested = Buffer.alloc(9_000 * level)
      for (let at = level; at <= nested.length; at += level) {
        nested.write(type, at - 5)
        nested.writeUInt32BE(nested.length - at, at - 4)
      }
      const sender = await connect()
      onTestFinished(() => sender.close())
      const sending = await sender.createChannel()
      const socket = Reflect.get(sender.connection, 'stream') as { write(bytes: Buffer): boolean }
      const write = socket.write.bind(socket)
      socket.write = (bytes) => {
        const at = bytes.indexOf('\x04deepx')
        if (at !== -1) bytes.write(type, at + 5)
        return write(bytes)
      }
      const others = { text: 'a', flag: true, none: null, numbers: [1, 300, 70_000, 2 ** 40, 0.5] }
      const properties = { contentType: 'application/json', contentEncoding: 'utf-8' }
      sending.sendToQueue(queue, Buffer.from('{}'), { ...properties, headers: { ...others, deep: nested, z: 1 } })
      sending.sendToQueue(queue, Buffer.from('{}'), { messageId: 'next' })

      await eventually('both', () => deliveries.length === 2)
      expect(deliveries).toMatchObject([{ headers: { ...others, z: 1 }, redelivered: false }, { messageId: 'next' }])
      let depth = 1
      for (let value = deliveries[0]?.headers['deep']; !Buffer.isBuffer(value); depth += 1) {
        value = Object.values(value as object)[0]
      }
      expect(depth).toBe(256)
    },
  )

  test('a client with the frame size of amqplib before 0.10.7 connects, or gets the next step', async () => {
    const queue = uniqueName('queue')
    const source = rabbitmqQueue(() => amqp.connect(`${node.url}?frameMax=4096`), queue, {
      topology: [quorumQueue(queue)],
    })
    const first = new AbortController()
    const states: ConnectionState[] = []
    const onState = (state: ConnectionState) => {
      states.push(state)
      first.abort()
    }
    await source.subscribe({ prefetch: 1, onDelivery: () => {}, onState }, first.signal).then(
      (subscription) => subscription.close(),
      () => {},
    )
    const [state] = states
    const step = state?.kind === 'closed' ? source.advise?.(state.reason) : state?.kind
    expect(step).toContain(brokerIsSince(4, 1) ? 'amqplib 0.10.7' : 'open')
  })
})
