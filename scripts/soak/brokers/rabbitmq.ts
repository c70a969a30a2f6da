/** RabbitMQ: a quorum queue for the consumers, and a second queue for the record. */
import amqp from 'amqplib'
import { rabbitmq, rabbitmqQueue } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import type { Broker, Source } from '../../../src/contracts/broker/contract.ts'
import { startRabbit } from '../../../tools/services/rabbitmq.ts'
import { EXCHANGE, PROJECTION, RECORD } from '../names.ts'
import type { Arrival, BrokerServer } from './server.ts'

export const brokerAt = (url: string): Broker => rabbitmq(() => amqp.connect(url), { exchange: EXCHANGE })
export const sourceAt = (url: string): Source => rabbitmqQueue(() => amqp.connect(url), PROJECTION)

export async function startServer(): Promise<BrokerServer> {
  const rabbit = await startRabbit()
  const connection = await amqp.connect(rabbit.url)
  // The broker stops while this is open. A loss before that shows as missing messages.
  connection.on('error', () => {})
  const channel = await connection.createChannel()
  await channel.assertExchange(EXCHANGE, 'topic', { durable: true })
  await channel.assertQueue(PROJECTION, {
    durable: true,
    // Two consumers of one queue keep no order between them.
    arguments: { 'x-queue-type': 'quorum', 'x-single-active-consumer': true },
  })
  await channel.assertQueue(RECORD, { durable: true })
  await channel.bindQueue(PROJECTION, EXCHANGE, 'order.#')
  await channel.bindQueue(RECORD, EXCHANGE, '#')
  const arrivals: Arrival[] = []
  await channel.consume(
    RECORD,
    (message) => {
      if (message !== null) arrivals.push(JSON.parse(message.content.toString('utf8')) as Arrival)
    },
    { noAck: true },
  )
  return {
    address: rabbit.url,
    // The messages of a dead consumer may be redelivered after later ones.
    appliesInOrder: false,
    arrivals: async () => arrivals,
    backlog: () => rabbit.ctl('list_queues', 'name', 'messages_ready', 'messages_unacknowledged', 'consumers'),
    holdsMessages: async () => (await channel.checkQueue(PROJECTION)).messageCount > 0,
    stop: () => rabbit.stop(),
  }
}
