/** Messages stay in a queue during an upgrade. SQS takes only text that is not empty, and ten attributes. */
import { SQS } from '@aws-sdk/client-sqs'
import { expect, onTestFinished, test } from 'vitest'
import { type sqs, sqsQueue } from '../../src/adapters/brokers/sqs/index.ts'
import { createOnce, type ReceivedMessage } from '../../src/index.ts'
import { memory } from '../../tools/testing/index.ts'
import { awsConfig, awsName, createQueue } from '../support/aws.ts'
import { eventually } from '../support/eventually.ts'
import { codeOf } from '../support/released-code.ts'
import { installedServer } from '../support/services/installed.ts'
import { startMoto } from '../support/services/moto.ts'
import { drained, operation } from './shop.ts'

const folder = installedServer('moto')

test.skipIf(folder === undefined)(
  'binary and empty bodies and many headers of release 0.3.0 arrive whole',
  async () => {
    const moto = await startMoto(String(folder))
    onTestFinished(() => moto.stop())
    const client = new SQS(awsConfig(moto.port))
    const queueUrl = await createQueue(client, awsName(true))
    const headers = Object.fromEntries(Array.from({ length: 12 }, (_, n) => [`h${n}`, `value ${n}`]))
    const bodies = [[0, 255], []]

    const release = await codeOf<{ sqs: typeof sqs; memory: typeof memory }>('21815d9', ['sqs', 'testing'])
    const old = release.createOnce({ store: release.memory(), quiet: true })
    await old.transaction(operation('order'), async ({ outbox }) => {
      const message = { topic: 't', orderingKey: 'a', headers, contentType: 'application/octet-stream' }
      for (const body of bodies) await outbox.add({ ...message, payload: Uint8Array.from(body) })
    })
    await drained(old.relay({ broker: release.sqs(client, { queueUrl }) }))

    const messages: ReceivedMessage[] = []
    const consumer = createOnce({ store: memory(), quiet: true }).consumer({
      name: 'billing',
      source: sqsQueue(client, queueUrl, { waitMs: 1_000 }),
      handle: ({ message }) => void messages.push(message),
    })
    onTestFinished(() => consumer.stop())
    await consumer.start()
    await eventually('both have arrived', () => messages.length === 2)
    expect(messages.map(({ bytes }) => [...bytes])).toEqual(bodies)
    expect(messages).toMatchObject([{ headers }, { headers }])
  },
)
