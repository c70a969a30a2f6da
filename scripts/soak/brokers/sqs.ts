/** Amazon's SDK against moto: one FIFO queue. A queue forgets its messages, so a proxy keeps the record. */
import { SQS } from '@aws-sdk/client-sqs'
import { sqs, sqsQueue } from '../../../src/adapters/brokers/sqs/index.ts'
import type { Broker, Source } from '../../../src/contracts/broker/contract.ts'
import { awsConfig, createQueue, urlOf } from '../../../test/support/aws.ts'
import { awsProxy } from '../../../test/support/services/aws-proxy.ts'
import { startMoto } from '../../../test/support/services/moto.ts'
import { folderOf } from '../../servers/programs.ts'
import { BROKER_LEASE_MS, PROJECTION } from '../names.ts'
import { type Arrival, BAD_DAY, type BrokerServer } from './server.ts'

const QUEUE = `${PROJECTION}.fifo`
/** With the default of four days and the soak's many attempts, the consumer would warn of its horizon. */
const RETENTION_MS = 86_400_000

/** Other senders and consumers use the rest of the 300 requests a second that each action has. */
const REQUESTS_LEFT = 4

const clientOf = (queueUrl: string) => new SQS(awsConfig(Number(new URL(queueUrl).port)))

export const brokerAt = (queueUrl: string): Broker => sqs(clientOf(queueUrl), { queueUrl })
export const sourceAt = (queueUrl: string): Source =>
  sqsQueue(clientOf(queueUrl), queueUrl, {
    visibilityMs: BROKER_LEASE_MS,
    waitMs: 1_000,
    queueRetentionMs: RETENTION_MS,
  })

export async function startServer(): Promise<BrokerServer> {
  const folder = folderOf('moto')
  if (folder === undefined) throw new Error('moto is not installed: npm run test:servers -- moto')
  const moto = await startMoto(folder)
  const proxy = await awsProxy(moto.port)
  const address = urlOf(proxy.port, QUEUE)
  await createQueue(clientOf(address), QUEUE, { MessageRetentionPeriod: String(RETENTION_MS / 1_000) })
  await addOld(address)
  proxy.age(BAD_DAY.old.ageMs)
  proxy.requests.perSecond = REQUESTS_LEFT
  proxy.delayMs = BAD_DAY.delayMs
  const arrivals: Arrival[] = []
  let last: Promise<unknown> = Promise.resolve()
  proxy.on('SendMessageBatch', ({ entries, forward }) => {
    // One request at a time, so that the record has the order of the queue.
    const sending = last.then(async () => {
      const answer = await forward()
      const { Successful = [] } = JSON.parse(answer.body) as { Successful?: { Id: string }[] }
      const taken = entries.filter(({ Id }) => Successful.some((one) => one.Id === Id))
      arrivals.push(...taken.map(({ MessageBody }) => JSON.parse(String(MessageBody)) as Arrival))
      return answer
    })
    last = sending.catch(() => {})
    return sending
  })
  return {
    address,
    appliesInOrder: true,
    arrivals: async () => arrivals,
    throttled: () => proxy.requests.throttled,
    stop: () => proxy.close().then(() => moto.stop()),
  }
}

async function addOld(QueueUrl: string): Promise<void> {
  const client = clientOf(QueueUrl)
  const text = (StringValue: string) => ({ DataType: 'String', StringValue })
  for (let n = 0; n < BAD_DAY.old.count; n += 1) {
    await client.sendMessage({
      QueueUrl,
      MessageBody: '{}',
      MessageGroupId: `old-${n % 5}`,
      MessageDeduplicationId: `old-${n}`,
      MessageAttributes: { 'eo-id': text(`old-${n}`), 'eo-topic': text(BAD_DAY.old.type) },
    })
  }
}
