/** Dead letters of RabbitMQ go back to their queue. */
import { randomUUID } from 'node:crypto'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type amqp from 'amqplib'
import { describe, expect, onTestFinished, test } from 'vitest'
import { quorumQueue, rabbitmq, rabbitmqQueue, topicExchange } from '../../../src/adapters/brokers/rabbitmq/index.ts'
import { amqpUrl, connect, eventually, uniqueName } from '../../support/rabbitmq.ts'
import { ACT, appOn, audited, cli, FAST, onPostgres } from './scene.ts'

async function scene() {
  const place = await onPostgres()
  const app = appOn(place)
  const [exchange, queue, other] = [uniqueName('events'), uniqueName('billing'), uniqueName('mail')]
  const bindings = [{ exchange, pattern: '#' }]
  const topology = [topicExchange(exchange), quorumQueue(queue, { bindings }), quorumQueue(other, { bindings })]
  const broker = rabbitmq(connect, { exchange, topology })
  const connection = await connect()
  onTestFinished(() => connection.close())
  const channel = await connection.createConfirmChannel()
  const holds = (name: string, count: number) =>
    eventually(`${count} in ${name}`, async () => (await channel.checkQueue(name)).messageCount === count)
  async function take(count: number): Promise<amqp.GetMessage[]> {
    await holds(queue, count)
    const taken: amqp.GetMessage[] = []
    while (taken.length < count) taken.push((await channel.get(queue)) as amqp.GetMessage)
    return taken
  }
  async function killed(count: number): Promise<amqp.GetMessage[]> {
    const taken = await take(count)
    for (const message of taken) channel.nack(message, false, false)
    await holds(`${queue}.dead`, count)
    return taken
  }
  return { ...app, place, broker, queue, other, channel, holds, take, killed, reference: { broker, queue } }
}

const essence = ({ content, properties: { headers = {}, ...properties } }: amqp.GetMessage) => {
  return { content, properties, headers: Object.entries(headers).filter(([name]) => !name.startsWith('x-')) }
}

describe.skipIf(amqpUrl === null)('dead letters', () => {
  test('they return to their own queue with ids and headers, and a second run finds none', async () => {
    const { admin, add, relayed, broker, place, queue, other, holds, take, killed, reference } = await scene()
    await add(...[1, 2, 3].map((n) => ({ topic: 'paid', orderingKey: 'o1', payload: { n }, headers: { n: `${n}` } })))
    await relayed(broker)
    const first = await killed(3)
    expect(await admin.resendDeadLetters(reference, ACT)).toMatchObject({ done: 0, refused: { needsOverride: 3 } })
    expect(await admin.resendDeadLetters(reference, { ...FAST, dryRun: true })).toMatchObject({ total: 3, done: 0 })
    expect(await admin.resendDeadLetters(reference, { ...FAST, limit: 1 })).toMatchObject({ done: 1 })
    await holds(`${queue}.dead`, 2)
    expect(await admin.resendDeadLetters(reference, FAST)).toMatchObject({ done: 2 })
    expect((await take(3)).map(essence)).toEqual(first.map(essence))
    await holds(other, 3)
    expect(await admin.resendDeadLetters(reference, FAST)).toMatchObject({ done: 0 })
    expect(await audited(place, first[0]?.properties.messageId)).toEqual(['dead-letter.resend ann ticket 7'])
  })

  test('old, erased and at-most-once messages stay dead letters', async () => {
    const { once, admin, add, relayed, broker, queue, channel, holds, take, killed, reference } = await scene()
    once.consumer({ name: 'billing', source: rabbitmqQueue(connect, queue), handle: () => {} })
    await add(
      { topic: 'paid', payload: 1, delivery: 'at-most-once' },
      { topic: 'paid', payload: 2, headers: { tenant: 'acme' } },
      { topic: 'paid', payload: 3 },
    )
    await relayed(broker)
    channel.sendToQueue(queue, Buffer.from('4'), { messageId: 'old', timestamp: 1_700_000_000 })
    await killed(4)
    await admin.erase({ scope: 'acme', messages: { header: 'tenant', value: 'acme' } }, ACT)
    const { done, refused } = await admin.resendDeadLetters(reference, ACT)
    expect([done, refused]).toEqual([1, { atMostOnce: 1, erased: 1, needsOverride: 1 }])
    expect(String((await take(1))[0]?.content)).toBe('3')
    await holds(`${queue}.dead`, 3)
  })

  test('a dead letter stays if its queue is gone, and the error says so', async () => {
    const { admin, add, relayed, broker, queue, channel, holds, killed, reference } = await scene()
    await add({ topic: 'paid', payload: 1 })
    await relayed(broker)
    await killed(1)
    await channel.deleteQueue(queue)
    await expect(admin.resendDeadLetters(reference, FAST)).rejects.toThrow(`there is no queue "${queue}"`)
    await holds(`${queue}.dead`, 1)
    await expect(admin.resendDeadLetters({ broker, queue: randomUUID() }, FAST)).rejects.toThrow('NOT_FOUND')
  })

  test("the command uses the broker of the configuration's relay", async () => {
    const { add, relayed, broker, place, queue, take, killed } = await scene()
    await add({ topic: 'paid', payload: 1 })
    await relayed(broker)
    await killed(1)
    const folder = await mkdtemp(join(tmpdir(), 'effectively-once-resend-'))
    onTestFinished(() => rm(folder, { recursive: true }))
    const [config, from] = [join(folder, 'relay.mjs'), (path: string) => JSON.stringify(pathToFileURL(path).href)]
    await writeFile(
      config,
      `import amqp from ${from('node_modules/amqplib/channel_api.js')}
      import { rabbitmq } from ${from('src/adapters/brokers/rabbitmq/index.ts')}
      export const relay = { broker: rabbitmq(() => amqp.connect(${JSON.stringify(amqpUrl)}), { exchange: '' }) }`,
    )
    const words = ['resend', '--dead-letters', queue, '--override', '--actor', 'ann', '--reason', 'fixed']
    expect((await cli(place, ...words)).code).toBe(2)
    expect(await cli(place, ...words, '--config', config)).toEqual({ code: 0, out: '1 of 1 sent again.' })
    await take(1)
  })
})

test('another broker is refused with its own means', async () => {
  const { admin, broker } = appOn(await onPostgres())
  await expect(admin.resendDeadLetters({ broker, queue: 'billing' }, ACT)).rejects.toThrow('start-message-move-task')
})
