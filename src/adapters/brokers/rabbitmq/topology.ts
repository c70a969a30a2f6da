/**
 * Exchanges and queues that the adapter declares on every connection, so that a broker that lost them (or a new one)
 * is set up again before anything is published or consumed (R28).
 *
 * @module
 */

import { booleanOption, integerOption, refuseUnknownOptions, shown } from '../../../shared/options.ts'

export interface ExchangeSpec {
  readonly kind: 'exchange'
  readonly name: string
  readonly type: string
  readonly arguments: Readonly<Record<string, unknown>>
}

export interface QueueSpec {
  readonly kind: 'queue'
  readonly name: string
  readonly arguments: Readonly<Record<string, unknown>>
  readonly bindings: readonly QueueBinding[]
  /** Queue for dead letters, declared before this one. */
  readonly deadLetterQueue: QueueSpec | undefined
}

export interface QueueBinding {
  readonly exchange: string
  /** Pattern for topics: `order.created.v1`, `order.#`, `*.created.*`. */
  readonly pattern: string
}

export type Topology = readonly (ExchangeSpec | QueueSpec)[]

/** A durable topic exchange. */
export function topicExchange(
  name: string,
  options: { readonly arguments?: Record<string, unknown> } = {},
): ExchangeSpec {
  refuseUnknownOptions('topicExchange', options, ['arguments'])
  return {
    kind: 'exchange',
    name: shortName('topicExchange name', name),
    type: 'topic',
    arguments: checkedArguments('topicExchange', options.arguments),
  }
}

export interface QuorumQueueOptions {
  /** Messages that this queue gets. Their exchanges must come before the queue in the topology. */
  readonly bindings?: readonly QueueBinding[] | undefined
  /**
   * The destination of messages that the broker gives up on. Default: they go to the quorum queue `<name>.dead`, which is
   * declared too. `{ exchange, routingKey? }`: they go to your exchange. `'none'`: they are deleted; RabbitMQ 4 does
   * that with every message after 20 deliveries, so use it only for data that may be lost.
   */
  readonly deadLetters?: { readonly exchange: string; readonly routingKey?: string | undefined } | 'none' | undefined
  /**
   * Number of deliveries after which the broker gives up on a message. Default: the broker's own limit (none before
   * RabbitMQ 4, then 20).
   */
  readonly deliveryLimit?: number | undefined
  /** Largest number of messages in the queue. Further ones are refused, never dropped. Default: no limit. */
  readonly lengthMax?: number | undefined
  /** Deliver to one consumer at a time, so that the order is kept over several processes. Default false. */
  readonly singleActiveConsumer?: boolean | undefined
  /** Additional arguments of the declaration. */
  readonly arguments?: Readonly<Record<string, unknown>> | undefined
}

/**
 * A durable quorum queue that loses no messages: a full queue refuses new ones, and dead letters are moved at least
 * once.
 *
 * @remarks
 * - On RabbitMQ 4, `<name>.dead` is declared with `x-delivery-limit: 1000000`. Other programs must declare it the same
 *   way.
 * - Brokers before 3.10 need `arguments: { 'x-dead-letter-strategy': 'at-most-once' }`.
 * - Declare queues when you deploy: on 3.10, a quorum queue younger than half a second does not survive a crash of the
 *   broker.
 *
 * @throws {TypeError} `deliveryLimit` without dead letters, because that would delete messages.
 */
export function quorumQueue(name: string, options: QuorumQueueOptions = {}): QueueSpec {
  refuseUnknownOptions('quorumQueue', options, [
    'bindings',
    'deadLetters',
    'deliveryLimit',
    'lengthMax',
    'singleActiveConsumer',
    'arguments',
  ])
  shortName('quorumQueue name', name)
  const deadLetters = checkedDeadLetters(name, options.deadLetters)
  if (deadLetters === 'none' && options.deliveryLimit !== undefined) {
    throw new TypeError(`quorumQueue "${name}": deliveryLimit with deadLetters "none" would delete messages`)
  }
  const args: Record<string, unknown> = { 'x-queue-type': 'quorum', 'x-overflow': 'reject-publish' }
  const deadLetterQueue = deadLetters === undefined ? deadLetterQueueOf(name) : undefined
  if (deadLetters !== 'none') {
    args['x-dead-letter-exchange'] = deadLetters?.exchange ?? DEFAULT_EXCHANGE
    args['x-dead-letter-strategy'] = 'at-least-once'
    const routingKey = deadLetterQueue?.name ?? deadLetters?.routingKey
    if (routingKey !== undefined) args['x-dead-letter-routing-key'] = routingKey
  }
  const { deliveryLimit, lengthMax } = options
  if (deliveryLimit !== undefined) {
    const bounds = { min: 1, max: 1_000_000, default: 1 }
    args['x-delivery-limit'] = integerOption('quorumQueue deliveryLimit', deliveryLimit, bounds)
  }
  if (lengthMax !== undefined) {
    const bounds = { min: 1, max: 1_000_000_000, default: 1 }
    args['x-max-length'] = integerOption('quorumQueue lengthMax', lengthMax, bounds)
  }
  const { bindings = [] } = options
  if (!Array.isArray(bindings)) throw new TypeError('quorumQueue bindings takes a list of { exchange, pattern }')
  if (booleanOption('quorumQueue singleActiveConsumer', options.singleActiveConsumer, false))
    args['x-single-active-consumer'] = true
  return {
    kind: 'queue',
    name,
    arguments: { ...args, ...checkedArguments('quorumQueue', options.arguments) },
    bindings: bindings.map(checkedBinding),
    deadLetterQueue,
  }
}

/** Routes to the queue that the routing key names. */
const DEFAULT_EXCHANGE = ''

/** A string in place of the object would leave dead letters without a destination. */
function checkedDeadLetters(
  queue: string,
  given: QuorumQueueOptions['deadLetters'],
): QuorumQueueOptions['deadLetters'] {
  if (given === undefined || given === 'none') return given
  const where = `quorumQueue "${queue}": deadLetters`
  if (typeof given !== 'object' || given === null) {
    throw new TypeError(`${where} takes { exchange, routingKey } or "none", got ${shown(given)}`)
  }
  refuseUnknownOptions(where, given, ['exchange', 'routingKey'])
  const { exchange, routingKey } = given
  if (routingKey !== undefined) shortName(`${where}.routingKey`, routingKey)
  // Without a key the default exchange would lead them by their topic, to no queue or back to this one.
  if (exchange !== DEFAULT_EXCHANGE || routingKey === undefined) shortName(`${where}.exchange`, exchange)
  return given
}

function checkedArguments(
  where: string,
  given: Readonly<Record<string, unknown>> | undefined,
): Record<string, unknown> {
  if (given === undefined) return {}
  if (typeof given !== 'object' || given === null || Array.isArray(given)) {
    throw new TypeError(`${where}: arguments takes an object, got ${shown(given)}`)
  }
  return { ...given }
}

function checkedBinding(binding: QueueBinding): QueueBinding {
  refuseUnknownOptions('quorumQueue bindings', binding, ['exchange', 'pattern'])
  const { exchange, pattern } = binding
  // An empty pattern is one that fanout exchanges take.
  if (typeof pattern !== 'string' || Buffer.byteLength(pattern) > 255) {
    throw new TypeError(`quorumQueue bindings: pattern takes up to 255 bytes of text, got ${shown(pattern)}`)
  }
  return { exchange: shortName('quorumQueue bindings: exchange', exchange), pattern }
}

/** Accepts the results of the functions above, or objects of the same shape. */
export function checkedTopology(where: string, topology: Topology | undefined): Topology {
  if (topology === undefined) return []
  if (!Array.isArray(topology) || !topology.every(isDeclaration)) {
    throw new TypeError(`${where}: topology takes a list of topicExchange() and quorumQueue()`)
  }
  return topology
}

function isDeclaration(item: unknown): boolean {
  if (typeof item !== 'object' || item === null || !('kind' in item) || !('name' in item)) return false
  return typeof item.name === 'string' && (item.kind === 'exchange' || (item.kind === 'queue' && 'bindings' in item))
}

function deadLetterQueueOf(name: string): QueueSpec {
  return {
    kind: 'queue',
    name: shortName('quorumQueue dead letter queue name', `${name}.dead`),
    arguments: { 'x-queue-type': 'quorum' },
    bindings: [],
    deadLetterQueue: undefined,
  }
}

function shortName(where: string, name: string): string {
  if (typeof name !== 'string' || name === '' || Buffer.byteLength(name) > 255) {
    throw new TypeError(`${where} takes 1 to 255 bytes of text, got ${shown(name)}`)
  }
  return name
}
