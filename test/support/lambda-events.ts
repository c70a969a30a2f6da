/** Events of SQS in the form that the documentation of Lambda shows. */
import type { SqsLambdaEvent } from '../../src/adapters/brokers/sqs/index.ts'

export interface RecordParts {
  /** From 1. */
  readonly receives?: number
  /** Makes the queue a FIFO queue. */
  readonly group?: string
}

/** A record of a message that a relay has sent. The id that SQS gives it is `sqs-` and its own. */
export function sqsRecord(id: string, { receives = 1, group }: RecordParts = {}): SqsLambdaEvent['Records'][number] {
  const text = (stringValue: string) => ({
    stringValue,
    stringListValues: [],
    binaryListValues: [],
    dataType: 'String',
  })
  const record = {
    messageId: `sqs-${id}`,
    receiptHandle: 'handle',
    body: '{"cents":1}',
    attributes: {
      ApproximateReceiveCount: String(receives),
      SentTimestamp: String(Date.now()),
      ...(group !== undefined && { MessageGroupId: group, MessageDeduplicationId: id }),
    },
    messageAttributes: { 'eo-id': text(id), 'eo-topic': text('paid') },
    eventSource: 'aws:sqs',
    eventSourceARN: `arn:aws:sqs:eu-west-1:123456789012:orders${group === undefined ? '' : '.fifo'}`,
    awsRegion: 'eu-west-1',
  }
  return record
}
