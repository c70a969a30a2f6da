/** Clients of the real AWS SDK for a server on 127.0.0.1, and queues and topics of their own. */
import { randomBytes } from 'node:crypto'
import type { SQS } from '@aws-sdk/client-sqs'

export const ACCOUNT = '123456789012'
const REGION = 'eu-west-1'

interface AwsConfig {
  readonly endpoint: string
  readonly region: string
  readonly credentials: { readonly accessKeyId: string; readonly secretAccessKey: string }
  readonly defaultsMode: 'legacy'
}

/** Leaves the SDK nothing to look up. */
export function awsConfig(port: number): AwsConfig {
  return {
    endpoint: `http://127.0.0.1:${port}`,
    region: REGION,
    credentials: { accessKeyId: 'test', secretAccessKey: 'test' },
    defaultsMode: 'legacy',
  }
}

export const awsName = (isFifo: boolean = false): string =>
  `q-${randomBytes(6).toString('hex')}${isFifo ? '.fifo' : ''}`
export const urlOf = (port: number, name: string): string => `http://127.0.0.1:${port}/${ACCOUNT}/${name}`
export const arnOf = (service: 'sqs' | 'sns', name: string): string => `arn:aws:${service}:${REGION}:${ACCOUNT}:${name}`

/** @returns Its URL. */
export async function createQueue(client: SQS, name: string, attributes: Record<string, string> = {}): Promise<string> {
  const Attributes = { ...(name.endsWith('.fifo') && { FifoQueue: 'true' }), ...attributes }
  return String((await client.createQueue({ QueueName: name, Attributes })).QueueUrl)
}
