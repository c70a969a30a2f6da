
import { SNS } from '@aws-sdk/client-sns'
import { SQS } from '@aws-sdk/client-sqs'
import { sns, sqs, sqsQueue } from 'effectively-once/sqs'
declare const queueUrl: string
declare const topicArn: string
const broker = sqs(new SQS(), { queueUrl })

export {}
