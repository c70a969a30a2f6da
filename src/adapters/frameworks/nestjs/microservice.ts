/**
 * Microservice: gives the events of Nest's transports for RabbitMQ and Kafka to an inbox. The other transports never
 * deliver an event again.
 *
 * @module
 */

import type { Inbox, InboxMessage, Receipt } from '../../../domain/inbox/hosted/options.ts'
import { memberBytes } from '../../../domain/inbox/message/body.ts'
import { describe } from '../../../shared/options.ts'
import { backoffMs } from '../../../shared/waiting.ts'
import { deliveryOfRecord } from '../../brokers/kafka/record.ts'
import type { AmqpMessage } from '../../brokers/rabbitmq/amqp.ts'
import { decode } from '../../brokers/rabbitmq/message.ts'

/** The object that `createMicroservice` or `connectMicroservice` gets. */
export interface NestMicroserviceOptions {
  readonly transport?: number | undefined
  readonly options?: object | undefined
}

/** An `RmqContext` or a `KafkaContext`. */
export interface NestEventContext {
  getMessage(): unknown
}

interface RmqContext {
  getMessage(): AmqpMessage
  getPattern(): string
  getChannelRef(): { ack(message: AmqpMessage): void; nack(message: AmqpMessage, all: false, requeue: true): void }
}

/** Nest has turned key, value and headers into text, or parsed them if they look like JSON. */
interface KafkaContext {
  getMessage(): { key?: unknown; value: unknown; offset: string; timestamp: string; headers?: Record<string, unknown> }
  getTopic(): string
  getPartition(): number
}

/** Members of Nest's enum `Transport`. */
const RMQ = 5
const KAFKA = 6

/**
 * Returns a function for the methods with `@EventPattern`: return its result for their `@Ctx()`. It acknowledges after the
 * commit. An event of Nest has no id, so the sender must set one, or the inbox needs `identify`.
 *
 * @remarks
 * On RabbitMQ it needs `noAck: false`, and returns a failed event to the queue after a pause. Set `prefetchCount` to
 * the size of your pool. `message.body` is the event's `data`.
 *
 * @param microservice - The options of the microservice, to check its transport.
 * @throws {TypeError} The transport cannot deliver an event again.
 */
export function eventReceiver(
  inbox: Inbox,
  microservice: NestMicroserviceOptions,
): (context: NestEventContext) => Promise<Receipt> {
  if (typeof inbox?.receive !== 'function') {
    throw new TypeError(`eventReceiver takes the object from once.inbox(), got ${describe(inbox)}`)
  }
  if (microservice?.transport === KAFKA) {
    return async (context) => await inbox.receive(kafkaMessage(checked<KafkaContext>(context, 'getTopic')))
  }
  if (microservice?.transport !== RMQ) {
    throw new TypeError('eventReceiver takes the options of a microservice whose transport is RMQ or KAFKA')
  }
  const { noAck, queue = '' } = (microservice.options ?? {}) as { noAck?: boolean; queue?: string }
  if (noAck !== false) {
    throw new TypeError(
      'eventReceiver needs options.noAck: false. Otherwise RabbitMQ deletes an event before it is applied',
    )
  }
  return async (context) => await receiveFromRabbit(inbox, checked<RmqContext>(context, 'getChannelRef'), queue)
}

function checked<Context>(context: unknown, method: keyof Context & string): Context {
  if (typeof Reflect.get(Object(context), method) === 'function') return context as Context
  throw new TypeError(`The function of eventReceiver takes the @Ctx() of its transport, got ${describe(context)}`)
}

async function receiveFromRabbit(inbox: Inbox, context: RmqContext, queue: string): Promise<Receipt> {
  const [message, channel] = [context.getMessage(), context.getChannelRef()]
  const { messageId: id, ...delivery } = decode(message, queue)
  try {
    const data = dataIn(message.content)
    const unwrapped = data !== undefined && { type: context.getPattern(), body: data }
    const receipt = await inbox.receive({ id, ...delivery, ...unwrapped })
    unlessClosed(() => channel.ack(message))
    return receipt
  } catch (error) {
    // RabbitMQ delivers it again at once, so without a pause a short outage would use up a queue's delivery limit.
    const pauseMs = backoffMs((delivery.deliveryCount ?? 0) + 1)
    setTimeout(() => unlessClosed(() => channel.nack(message, false, true)), pauseMs).unref()
    throw error
  }
}

/** A closed channel throws, and RabbitMQ has then taken its messages back. */
function unlessClosed(settle: () => void): void {
  try {
    settle()
  } catch {}
}

/** The JSON of `data`, if a client of Nest has sent the message as `{ pattern, data }`. Parsing it would round large ids. */
function dataIn(content: Buffer): Uint8Array | string | undefined {
  try {
    const { pattern } = JSON.parse(content.toString())
    return pattern === undefined ? undefined : (memberBytes(content, 'data') ?? 'null')
  } catch {
    return undefined
  }
}

function kafkaMessage(context: KafkaContext): InboxMessage {
  const { key = null, value, ...record } = context.getMessage()
  const topic = context.getTopic()
  const origin = { source: topic, topic, part: `${topic}/${context.getPartition()}`, idFromOffset: false }
  const bytes =
    key === null || Buffer.isBuffer(key) ? key : Buffer.from(typeof key === 'string' ? key : JSON.stringify(key))
  const { messageId: id, ...delivery } = deliveryOfRecord({ ...record, key: bytes, value: null }, origin, false)
  return { id, ...delivery, body: value }
}
