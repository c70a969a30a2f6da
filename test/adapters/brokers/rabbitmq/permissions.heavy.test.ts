/** The permissions of docs/events/rabbitmq.md, on a node that the package reaches over TLS. */
import { readFileSync } from 'node:fs'
import amqp from 'amqplib'
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest'
import {
  quorumQueue,
  rabbitmq,
  rabbitmqQueue,
  type Topology,
  topicExchange,
} from '../../../../src/adapters/brokers/rabbitmq/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { freePort } from '../../../../tools/services/postgres.ts'
import type { RabbitService } from '../../../../tools/services/rabbitmq.ts'
import { blockOf } from '../../../support/pages.ts'
import { canStartNode, eventually } from '../../../support/rabbitmq.ts'
import { type Certificate, canMakeCertificate, makeCertificate } from '../../../support/services/certificate.ts'
import { startChosenRabbit } from '../../../support/services/versions.ts'

const TOPIC = 'order.created.v1'
const TOPOLOGY = [
  topicExchange('shop'),
  quorumQueue('shop.billing', { bindings: [{ exchange: 'shop', pattern: TOPIC }] }),
]

describe.skipIf(!canStartNode || !canMakeCertificate)('RabbitMQ with the least permissions', () => {
  let node: RabbitService
  let certificate: Certificate
  let port: number
  const urlOf = (user: string) => `amqps://${user}:secret@127.0.0.1:${port}`
  const as = (user: string) => () => amqp.connect(urlOf(user), { ca: [readFileSync(certificate.certFile)] })

  /** Sends one event from the outbox to a handler. */
  async function deliver(relayUser: string, consumerUser: string, topology: Topology): Promise<void> {
    const once = createOnce({ store: memory(), quiet: true })
    const payload = `from ${relayUser}`
    let isHandled = false
    const relay = once.relay({ broker: rabbitmq(as(relayUser), { exchange: 'shop', topology }) })
    const consumer = once.consumer({
      name: 'billing',
      source: rabbitmqQueue(as(consumerUser), 'shop.billing', { topology, deadLetters: 'configured' }),
      handle({ message }) {
        isHandled ||= message.body === payload
      },
    })
    try {
      await Promise.all([relay.start(), consumer.start()])
      await once.transaction({ scope: 'shop', key: payload, payload }, ({ outbox }) =>
        outbox.add({ topic: TOPIC, payload }),
      )
      await eventually('the event is handled', () => isHandled)
      expect(await consumer.depth()).toMatchObject({ ready: expect.any(Number) })
    } finally {
      await Promise.all([relay.stop(), consumer.stop()])
    }
  }

  beforeAll(async () => {
    certificate = makeCertificate()
    port = await freePort()
    node = await startChosenRabbit({
      settings: {
        'listeners.ssl.default': `127.0.0.1:${port}`,
        'ssl_options.certfile': certificate.certFile,
        'ssl_options.keyfile': certificate.keyFile,
        'ssl_options.verify': 'verify_none',
      },
    })
    const lines = blockOf('docs/events/rabbitmq.md', 'set_permissions').trim().split('\n')
    const commands = lines.map((line) => line.replaceAll("'", '').split(' ').slice(1))
    // One call, because each start of the control program costs a second.
    const users = commands.map(
      (words) => `rabbit_auth_backend_internal:add_user(<<"${words[3]}">>, <<"secret">>, <<"guest">>)`,
    )
    await node.ctl('eval', `${users.join(', ')}.`)
    for (const words of commands) await node.ctl(...words)
    await deliver('shop_deploy', 'shop_deploy', TOPOLOGY)
  }, 180_000)

  afterAll(async () => {
    await node?.stop()
    certificate?.remove()
  })

  test('after the topology is declared, a relay needs only to write and a consumer only to read', () =>
    deliver('shop_relay', 'shop_billing', []))

  test.for<[string, string, (channel: amqp.Channel) => Promise<unknown>]>([
    ['shop_relay', 'read the queue', (channel) => channel.get('shop.billing')],
    ['shop_billing', 'delete its queue', (channel) => channel.deleteQueue('shop.billing')],
    ['shop_billing', 'read the dead letters', (channel) => channel.get('shop.billing.dead')],
    ['shop_deploy', 'declare a queue of another name', (channel) => channel.assertQueue('shopping')],
  ])('%s cannot %s', async ([user, , act]) => {
    const connection = await as(user)()
    onTestFinished(() => connection.close())
    const channel = await connection.createChannel()
    channel.on('error', () => {})
    await expect(act(channel)).rejects.toThrow('ACCESS_REFUSED')
  })

  test('a certificate of an unknown authority is refused', async () => {
    await expect(amqp.connect(urlOf('shop_relay'))).rejects.toThrow(/self.signed/)
  })
})
