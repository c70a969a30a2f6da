import { once } from 'node:events'
import { type AddressInfo, connect, createServer } from 'node:net'
import amqp from 'amqplib'
import { describe } from 'vitest'
import { routeByTopic } from '../../../../src/adapters/brokers/index.ts'
import { quorumQueue, rabbitmq, topicExchange } from '../../../../src/adapters/brokers/rabbitmq/index.ts'
import { canStartNode, uniqueName } from '../../../support/rabbitmq.ts'
import { BAD, badDayClaims, GOOD } from '../bad-day.ts'
import { cleanups, drain, node, openPublisher, proxy, useOwnNode, within } from './own-node.ts'

const BYTES_PER_MS = 600

/** The address of a link to the node that carries few bytes. */
async function slowAddress(): Promise<string> {
  const server = createServer((client) => {
    const broker = connect(node.port, '127.0.0.1')
    for (const socket of [client, broker])
      socket.on('error', () => {}).on('close', () => (client.destroy(), broker.destroy()))
    broker.pipe(client)
    client.on('data', (bytes) => {
      broker.write(bytes)
      client.pause()
      setTimeout(() => client.resume(), bytes.length / BYTES_PER_MS)
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  cleanups.push(async () => server.close())
  return Object.assign(new URL(node.url), { port: (server.address() as AddressInfo).port }).href
}

describe.skipIf(!canStartNode)('RabbitMQ', () => {
  useOwnNode()

  badDayClaims(
    async (fault) => {
      const exchange = uniqueName('exchange')
      const queueOf = (topic: string) => `${exchange}.${topic}`
      const queue = (topic: string) => quorumQueue(queueOf(topic), { bindings: [{ exchange, pattern: topic }] })
      const topology = [topicExchange(exchange), queue(GOOD), queue(BAD)]
      await openPublisher({ exchange, queue: '', topology }).publisher.ready(within())
      const admin = await amqp.connect(node.url)
      cleanups.push(() => admin.close())
      const channel = await admin.createChannel()
      const [user, full] = [uniqueName('user'), uniqueName('full')]
      const allow = (pattern: string) => node.ctl('set_topic_permissions', user, exchange, pattern, '.*')
      const allowExchanges = (pattern: string) => node.ctl('set_permissions', user, '.*', pattern, '.*')
      const silence = fault === 'silent' ? proxy.hold(() => true) : undefined
      let urls = [node.url]
      if (fault === 'silent') urls = [proxy.through(node.url), node.url]
      if (fault === 'slow') urls = [await slowAddress()]
      if (fault === 'refusing') {
        await channel.assertQueue(full, { arguments: { 'x-max-length': 0, 'x-overflow': 'reject-publish' } })
        await channel.bindQueue(full, exchange, BAD)
      }
      if (fault.startsWith('forbidden')) {
        await node.ctl('add_user', user, 'secret')
        await allowExchanges('exchange')
        if (fault === 'forbidden') await allow('good$')
        urls = [Object.assign(new URL(node.url), { username: user, password: 'secret' }).href]
      }
      // As on the page.
      let turn = 0
      const connectToNext = () => amqp.connect(urls[turn++ % urls.length] ?? '', { timeout: 10_000 })
      const broker = rabbitmq(connectToNext, { exchange })
      await channel.bindQueue(queueOf(BAD), 'amq.topic', BAD)
      const routed = () => routeByTopic({ [BAD]: rabbitmq(connectToNext, { exchange: 'amq.topic' }) }, broker)
      return {
        broker: fault === 'forbidden elsewhere' ? routed() : broker,
        stored: (topic) => drain(queueOf(topic)),
        isAwaited: () => (silence?.count ?? 0) > 0,
        async mend() {
          if (fault === 'forbidden') await allow('.*')
          if (fault === 'forbidden elsewhere') await allowExchanges('.*')
          if (fault === 'refusing') await channel.deleteQueue(full)
        },
      }
    },
    ['forbidden elsewhere'],
  )
})
