/** Amazon's SDK against the proxy alone, which stores nothing and records each entry. */
import { SQS } from '@aws-sdk/client-sqs'
import { sqs } from '../../../../src/adapters/brokers/sqs/index.ts'
import { awsConfig, urlOf } from '../../../support/aws.ts'
import { awsProxy, refuse } from '../../../support/services/aws-proxy.ts'
import { BAD, badDayClaims } from '../bad-day.ts'

const SEND = 'SendMessageBatch'

badDayClaims(async (fault, { onTestFinished }) => {
  const proxy = await awsProxy()
  const client = new SQS({ ...awsConfig(proxy.port), maxAttempts: 1, md5: false })
  onTestFinished(() => {
    client.destroy()
    return proxy.close()
  })
  const queueOf = (topic: string) => urlOf(proxy.port, `${topic.replace('.', '-')}.fifo`)
  const stored: { readonly queue: unknown; readonly id: string }[] = []
  let isMended = false
  proxy.requests.perSecond = 300
  proxy.delayMs = fault === 'slow' ? 250 : 10
  proxy.on(SEND, (call) => {
    const queue = call.input['QueueUrl']
    if (fault === 'silent' && !isMended) return 'hang'
    if (queue === queueOf(BAD) && !isMended) {
      return (fault === 'forbidden' ? refuse('AccessDenied', 403) : refuse('ThrottlingException'))(call)
    }
    for (const entry of call.entries)
      stored.push({ queue, id: String(entry.MessageAttributes?.['eo-id']?.StringValue) })
    return call.forward()
  })
  return {
    broker: sqs(client, { queueUrl: ({ topic }) => queueOf(topic) }),
    stored: async (topic) => stored.filter(({ queue }) => queue === queueOf(topic)).map(({ id }) => id),
    isAwaited: () => proxy.calls(SEND).length > 0,
    mend: async () => void (isMended = true),
  }
})
