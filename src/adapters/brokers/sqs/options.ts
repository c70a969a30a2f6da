/**
 * Options of `sqs`, `sns` and `sqsQueue`.
 *
 * @module
 */

import type { OutgoingMessage } from '../../../contracts/broker/contract.ts'
import { AS_GIVEN, duration, integer, OptionTable } from '../../../shared/option-table.ts'
import { describe } from '../../../shared/options.ts'
import { DAY_MS } from '../../../shared/time-units.ts'
import type { Duration } from '../../../shared/time-values.ts'

export interface SqsOptions {
  /** The URL of the queue, or a function that returns it for a message. A name that ends with `.fifo` is a FIFO queue. */
  readonly queueUrl: string | ((message: OutgoingMessage) => string)
}

export interface SnsOptions {
  /** The ARN of the topic, or a function that returns it for a message. A name that ends with `.fifo` is a FIFO topic. */
  readonly topicArn: string | ((message: OutgoingMessage) => string)
}

export interface SqsQueueOptions {
  /**
   * How long the messages of a crashed consumer stay hidden, milliseconds. It replaces the queue's visibility timeout, and is
   * renewed while a handler runs. Default 30_000; 1_000 to 3_600_000.
   */
  readonly visibilityMs?: number | undefined
  /**
   * Length of a long poll, milliseconds. `stop` waits for a poll of up to five seconds; a longer one may still take messages
   * afterwards, and hide them for `visibilityMs`. Default 5_000; 1_000 to 20_000.
   */
  readonly waitMs?: number | undefined
  /** The queue's `MessageRetentionPeriod`, milliseconds. Only for the horizon. Default 4 days; 60_000 to 14 days. */
  readonly queueRetentionMs?: number | Duration | undefined
}

export const SQS_OPTIONS: OptionTable<SqsOptions> = /* @__PURE__ */ new OptionTable(() => ({ queueUrl: AS_GIVEN }))

export const SNS_OPTIONS: OptionTable<SnsOptions> = /* @__PURE__ */ new OptionTable(() => ({ topicArn: AS_GIVEN }))

export const SQS_QUEUE_OPTIONS: OptionTable<SqsQueueOptions> = /* @__PURE__ */ new OptionTable(() => ({
  visibilityMs: integer(1_000, 3_600_000, 30_000),
  waitMs: integer(1_000, 20_000, 5_000),
  queueRetentionMs: duration(60_000, 14 * DAY_MS, 4 * DAY_MS),
}))

const ADDRESSES = {
  queueUrl: {
    pattern: /^https?:\/\/[^/\s@]+\/[^\s?#]*[\w-]$/,
    example: 'https://sqs.REGION.amazonaws.com/ACCOUNT/NAME',
  },
  topicArn: { pattern: /^arn:[\w-]+:sns:[\w-]+:\d+:[\w.-]+$/, example: 'arn:aws:sns:REGION:ACCOUNT:NAME' },
}

export function checkedAddress(where: string, option: 'queueUrl' | 'topicArn', value: unknown): string {
  const { pattern, example } = ADDRESSES[option]
  if (typeof value === 'string' && pattern.test(value)) return value
  throw new TypeError(`${where}: ${option} must look like ${example}, got ${describe(value)}`)
}
