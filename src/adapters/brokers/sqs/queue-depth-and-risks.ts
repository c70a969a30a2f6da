/**
 * Queue depth and risks: what the attributes of a queue say about its depth and its risks.
 *
 * @module
 */

import type { Depth } from '../../../contracts/broker/contract.ts'
import { duration } from '../../../shared/format-duration.ts'
import { attributesOrNone, failureOf } from './classify-error.ts'
import { type AwsAttributes, callWithin, type SqsClient } from './client.ts'
import { nameOf, objectIn, wholeNumber } from './message.ts'

type Attributes = NonNullable<AwsAttributes['Attributes']>

const ACTION = 'GetQueueAttributes'
const READ_TIMEOUT_MS = 30_000
/** Each deployment and each crash counts as a receive for the messages that a consumer holds. */
const RECEIVES_MIN = 5
const RETENTION_MIN_MS = 86_400_000

/** Empty without the right to read them. */
export function queueAttributes(client: SqsClient, queueUrl: string, signal: AbortSignal): Promise<Attributes> {
  return attributesOrNone(read(client, queueUrl, signal), [ACTION, queueUrl])
}

export async function depthOf(client: SqsClient, queueUrl: string, signal: AbortSignal): Promise<Depth> {
  const { Attributes: own = {} } = await read(client, queueUrl, signal).catch((error: unknown) => {
    signal.throwIfAborted()
    throw new Error(failureOf(error, [ACTION, queueUrl]).reason, { cause: error })
  })
  const depth = {
    ready: wholeNumber(own['ApproximateNumberOfMessages']),
    unacknowledged: wholeNumber(own['ApproximateNumberOfMessagesNotVisible']),
  }
  const { deadLetterTargetArn: arn } = redriveOf(own)
  if (typeof arn !== 'string') return depth
  // AWS requires the same account and region, so no right to look the URL up is needed.
  const deadUrl = queueUrl.slice(0, -nameOf(queueUrl).length) + nameOf(arn)
  const dead = await read(client, deadUrl, signal).catch(() => undefined)
  return { ...depth, deadLetters: wholeNumber(dead?.Attributes?.['ApproximateNumberOfMessages']) }
}

/** Sentences about settings that work now and can lose messages later. */
export function risksOf(queue: string, attributes: Attributes, queueRetentionMs: number): string[] {
  const receives = Number(redriveOf(attributes)['maxReceiveCount'])
  const retentionMs = Number(attributes['MessageRetentionPeriod']) * 1_000
  const keeps = `Queue "${queue}" keeps messages for ${duration(retentionMs)}`
  return [
    receives < RECEIVES_MIN &&
      `Queue "${queue}" has a maxReceiveCount of ${receives}, so restarts of consumers can move healthy messages to its dead letters. Raise it to 10 or more.`,
    retentionMs < RETENTION_MIN_MS && `${keeps}, and then deletes them unread. Raise its MessageRetentionPeriod.`,
    retentionMs > queueRetentionMs &&
      `${keeps}, so a repeat can come later than the horizon assumes. Set queueRetentionMs.`,
  ].filter((risk) => risk !== false)
}

function read(client: SqsClient, QueueUrl: string, signal: AbortSignal): Promise<AwsAttributes> {
  return callWithin(READ_TIMEOUT_MS, signal, (options) =>
    client.getQueueAttributes({ QueueUrl, AttributeNames: ['All'] }, options),
  )
}

function redriveOf(attributes: Attributes): Record<string, unknown> {
  return objectIn(attributes['RedrivePolicy'] ?? '{}') ?? {}
}
