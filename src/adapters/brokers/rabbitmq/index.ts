/**
 * RabbitMQ (and any AMQP 0-9-1 broker with confirms) for the relay and the consumer.
 *
 * You hand in a function that opens a connection; the adapter keeps one for publishing and one for each source,
 * because a broker under memory pressure stops reading from connections that publish.
 *
 * @module
 */

import type { Broker, Source } from '../../../contracts/broker/contract.ts'
import { choiceOption } from '../../../shared/options.ts'
import type { AmqpConnect } from './amqp.ts'
import { deadLettersOf } from './delivery-limit.ts'
import { connectOptions, type RabbitConnectOptions } from './options.ts'
import { RabbitPublisher } from './publisher.ts'
import { RabbitSource } from './source.ts'

export type {
  AmqpChannel,
  AmqpConfirm,
  AmqpConfirmChannel,
  AmqpConnect,
  AmqpConnection,
  AmqpDeclareOptions,
  AmqpError,
  AmqpMessage,
  AmqpPublishOptions,
  AmqpReturn,
  AmqpTag,
} from './amqp.ts'
export { CREATED_AT_HEADER, ORDERING_KEY_HEADER } from './message.ts'
export type { RabbitConnectOptions } from './options.ts'
export {
  type ExchangeSpec,
  type QueueBinding,
  type QueueSpec,
  type QuorumQueueOptions,
  quorumQueue,
  type Topology,
  topicExchange,
} from './topology.ts'

export interface RabbitBrokerOptions extends RabbitConnectOptions {
  /** Exchange to publish to, with the topic as routing key. `''` publishes directly to the queue with that name. */
  readonly exchange: string
}

/** Longest name, bytes: AMQP short strings. */
const NAME_BYTES_MAX = 255

/**
 * Creates a broker for a relay.
 *
 * @param connect - Opens a new connection each time it is called, for example `() => amqp.connect(url)`. The adapter
 *   closes the connections, and calls `connect` again if one is lost.
 * @throws {TypeError} An option is missing, unknown or out of range.
 * @example
 * const broker = rabbitmq(() => amqp.connect(url), { exchange: 'events', topology: [topicExchange('events')] })
 */
export function rabbitmq(connect: AmqpConnect, options: RabbitBrokerOptions): Broker {
  const settings = connectOptions('rabbitmq', connect, options, ['exchange'])
  const { exchange } = options
  if (typeof exchange !== 'string') throw new TypeError('rabbitmq needs exchange; use "" for the default exchange')
  if (Buffer.byteLength(exchange) > NAME_BYTES_MAX) throw new TypeError('rabbitmq: exchange has more than 255 bytes')
  return {
    name: 'rabbitmq',
    openPublisher: (publisherOptions) => new RabbitPublisher(exchange, settings, publisherOptions),
  }
}

export interface RabbitQueueOptions extends RabbitConnectOptions {
  /**
   * Set it to `'configured'` if the queue has dead letters by a policy, or no delivery limit. By default the adapter
   * looks at `topology`; if that does not answer the question, `health()` contains a warning with RabbitMQ 4 or later.
   */
  readonly deadLetters?: 'configured' | 'from-topology' | undefined
}

/**
 * Creates a source for a consumer: one queue.
 *
 * @param connect - As for `rabbitmq`, but with a connection of its own.
 * @throws {TypeError} An option is unknown or out of range.
 * @example
 * const source = rabbitmqQueue(() => amqp.connect(url), 'orders', {
 *   topology: [topicExchange('events'), quorumQueue('orders', { bindings: [{ exchange: 'events', pattern: 'order.#' }] })],
 * })
 */
export function rabbitmqQueue(connect: AmqpConnect, queue: string, options: RabbitQueueOptions = {}): Source {
  const settings = connectOptions('rabbitmqQueue', connect, options, ['deadLetters'])
  if (typeof queue !== 'string' || queue === '') throw new TypeError('rabbitmqQueue: the name of the queue is required')
  if (Buffer.byteLength(queue) > NAME_BYTES_MAX) throw new TypeError('rabbitmqQueue: queue has more than 255 bytes')
  const choices = ['configured', 'from-topology'] as const
  const said = choiceOption('rabbitmqQueue deadLetters', options.deadLetters, choices, 'from-topology')
  const deadLetters = said === 'configured' ? 'kept' : deadLettersOf(queue, settings.topology)
  return new RabbitSource({ queue, deadLetters, connect: settings })
}
