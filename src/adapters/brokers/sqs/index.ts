/**
 * Amazon SQS and SNS for the relay and the consumer.
 *
 * @module
 */

export type { SqsAttribute, SqsRecord } from './message.ts'
