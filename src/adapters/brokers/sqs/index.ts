/**
 * Amazon SQS and SNS for the relay and the consumer, with standard and FIFO queues.
 *
 * You hand in a client of the AWS SDK. The adapter creates no queue or topic, and does not close the client.
 *
 * @module
 */

import type { Broker, Source } from '../../../contracts/broker/contract.ts'
import { pullSubscription } from '../kit/pull-subscription.ts'
import { advise, attributesOrNone } from './classify-error.ts'
import { checkClient, type SnsClient, type SqsClient } from './client.ts'
import { isFifo, nameOf } from './message.ts'
import {
  checkedAddress,
  SNS_OPTIONS,
  type SnsOptions,
  SQS_OPTIONS,
  SQS_QUEUE_OPTIONS,
  type SqsOptions,
  type SqsQueueOptions,
} from './options.ts'
import { awsBroker, type Service } from './publisher.ts'
import { depthOf, queueAttributes } from './queue-depth-and-risks.ts'
import { SqsReceiver } from './receiver.ts'

export type { AwsAttributes, AwsBatchResult, AwsCallOptions, AwsClient, SnsClient, SqsClient } from './client.ts'
export {
  type SqsLambdaContext,
  type SqsLambdaEvent,
  type SqsLambdaOptions,
  type SqsLambdaResponse,
  sqsLambda,
} from './lambda.ts'
export type { SqsAttribute, SqsFields, SqsRecord } from './message.ts'
export type { SnsOptions, SqsOptions, SqsQueueOptions } from './options.ts'

/**
 * Creates a broker for a relay that sends to SQS.
 *
 * @remarks
 * - A JSON payload is the body, and headers are attributes. Binary payloads and text with forbidden characters travel
 *   as Base64, marked by the attribute `eo-encoding`.
 * - AWS allows ten attributes, of which the trace context takes up to two. Headers that do not fit, or that AWS
 *   refuses, travel together as JSON in the attribute `eo-headers`.
 * - A message above the size limit of its queue or topic is quarantined.
 * - In a FIFO queue, a message without an ordering key is its own group. With the relay's `strictOrder: false`, a later
 *   entry of a batch can overtake one that AWS fails.
 *
 * @param client - `new SQS(config)`. Messages that are sent at most once need `maxAttempts: 1`.
 * @throws {TypeError} The client has no methods, or an option is missing or unknown.
 * @example
 * const broker = sqs(new SQS(), { queueUrl })
 */
export function sqs(client: SqsClient, options: SqsOptions): Broker {
  checkClient('sqs', client, 'SQS')
  const service: Service = {
    name: 'sqs',
    option: 'queueUrl',
    action: 'SendMessageBatch',
    send(QueueUrl, batch, call) {
      const Entries = batch.map(({ body, fields }, at) => ({ Id: String(at), MessageBody: body, ...fields }))
      return client.sendMessageBatch({ QueueUrl, Entries }, call)
    },
    check: (queueUrl, signal) => queueAttributes(client, queueUrl, signal),
  }
  return awsBroker(client, service, SQS_OPTIONS.read('sqs', options).queueUrl)
}

/**
 * Creates a broker for a relay that publishes to SNS. Messages wait while their topic is known to have no subscription.
 *
 * @remarks
 * Messages travel as with {@link sqs}. The relay parks those of a topic that has neither a confirmed subscription nor
 * an archive, and warns with `no-queue`. It asks once a minute, so it can miss the deletion of the last subscription
 * for that long. Without the right `sns:GetTopicAttributes` it publishes as usual.
 *
 * In an alarm on `NumberOfNotificationsDelivered`, count missing data as 0. With several subscriptions, the copies of
 * other messages can hide one that a filter has dropped.
 *
 * @param client - `new SNS(config)`. Messages that are sent at most once need `maxAttempts: 1`.
 * @throws {TypeError} The client has no methods, or an option is missing or unknown.
 * @example
 * const broker = sns(new SNS(), { topicArn })
 */
export function sns(client: SnsClient, options: SnsOptions): Broker {
  checkClient('sns', client, 'SNS')
  const attributesOf = (TopicArn: string, abortSignal: AbortSignal) =>
    attributesOrNone(client.getTopicAttributes({ TopicArn }, { abortSignal }), ['GetTopicAttributes', TopicArn])
  const service: Service = {
    name: 'sns',
    option: 'topicArn',
    action: 'PublishBatch',
    send(TopicArn, batch, call) {
      const entries = batch.map(({ body, fields }, at) => ({ Id: String(at), Message: body, ...fields }))
      return client.publishBatch({ TopicArn, PublishBatchRequestEntries: entries }, call)
    },
    check: attributesOf,
    async isUnread(TopicArn, abortSignal) {
      const { SubscriptionsConfirmed, ArchivePolicy = '' } = await attributesOf(TopicArn, abortSignal)
      // An archive keeps the messages for later subscribers.
      if (SubscriptionsConfirmed !== '0' || ArchivePolicy.includes('MessageRetentionPeriod')) return false
      // The emulator moto always counts 0. Without the right to list, the count decides.
      const listed = await client.listSubscriptionsByTopic?.({ TopicArn }, { abortSignal }).catch(() => undefined)
      return listed?.Subscriptions?.some(({ SubscriptionArn }) => SubscriptionArn?.startsWith('arn:')) !== true
    },
  }
  return awsBroker(client, service, SNS_OPTIONS.read('sns', options).topicArn)
}

/**
 * Creates a source for a consumer: one queue, which may be subscribed to topics of SNS, with or without raw delivery.
 *
 * @remarks
 * - Another sender's message needs an id. CloudEvents, MassTransit and NServiceBus have one; otherwise set the
 *   consumer's `identify`. Prefer an id in the body: the header `sqs-message-id` changes when the sender repeats a
 *   message, and when you redrive it. The header `sns-message-id` survives a redrive, but is missing with raw delivery.
 * - No body is fetched from S3. A large message of NServiceBus has an empty body and the header `S3BodyKey`, so fetch
 *   it in `decode`.
 * - The visibility timeout is extended up to the twelve hours that SQS allows.
 * - An idle consumer holds one of the client's 50 sockets, and a busy one a dozen or more. Raise `maxSockets` for many
 *   queues.
 * - `health()` warns if `maxReceiveCount` is below 5, or if the queue keeps messages for less than a day or for longer
 *   than `queueRetentionMs`.
 * - `whenMismatch: 'dead-letter'` and `replies` are not available.
 *
 * @param client - `new SQS(config)`.
 * @throws {TypeError} The client has no methods, the URL is invalid, or an option is unknown or out of range.
 * @example
 * const source = sqsQueue(new SQS(), queueUrl)
 */
export function sqsQueue(client: SqsClient, queueUrl: string, options: SqsQueueOptions = {}): Source {
  checkClient('sqsQueue', client, 'SQS')
  const name = nameOf(checkedAddress('sqsQueue', 'queueUrl', queueUrl))
  const settings = SQS_QUEUE_OPTIONS.read('sqsQueue', options, 'sqsQueue ')
  return {
    name,
    brokerName: 'sqs',
    // Region and account, without a login.
    brokerId: queueUrl.slice(0, queueUrl.lastIndexOf(name)).replace(/^\w+:\/\/(.*@)?/, ''),
    advise,
    ordered: isFifo(name),
    horizon: [{ name: `retention of queue "${name}"`, ms: settings.queueRetentionMs, adds: true }],
    subscribe: (given, signal) => pullSubscription(new SqsReceiver(client, queueUrl, settings), given, signal),
    depth: (signal) => depthOf(client, queueUrl, signal),
  }
}
