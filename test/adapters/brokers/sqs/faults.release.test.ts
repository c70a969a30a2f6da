/** Relay and consumer on PostgreSQL, with the real SDK. moto stores the messages, and a proxy makes the faults. */
import { randomUUID } from 'node:crypto'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { sns } from '../../../../src/adapters/brokers/sqs/index.ts'
import type { ReceivedMessage } from '../../../../src/domain/inbox/message/message.ts'
import { arnOf, awsName, createQueue } from '../../../support/aws.ts'
import { eventually } from '../../../support/eventually.ts'
import { series } from '../../../support/scenes/relay.ts'
import { type SqsScene, sqsScene } from '../../../support/scenes/sqs.ts'
import { type Entry, type Fault, failEntries, loseAnswer, refuse } from '../../../support/services/aws-proxy.ts'
import { installedServer } from '../../../support/services/installed.ts'
import { type MotoService, startMoto } from '../../../support/services/moto.ts'

const folder = installedServer('moto')
const SEND = 'SendMessageBatch'
const RENEW = 'ChangeMessageVisibilityBatch'

const plain = (count: number) => Array.from({ length: count }, (_, n) => ({ topic: 'order.paid', payload: { n } }))
const sizesOf = ({ proxy }: SqsScene) => proxy.calls(SEND).map(({ entries }) => entries.length)
const seen = ({ events }: SqsScene, name: string) => eventually(name, () => events.some(({ event }) => event === name))

function gate(): { readonly opened: Promise<void>; readonly open: () => void } {
  const { promise: opened, resolve: open } = Promise.withResolvers<void>()
  return { opened, open }
}

/** SQS checks the characters and the number of attributes, and moto does not. */
const strictly: Fault = (call) => {
  const isBad = ({ MessageBody, MessageAttributes = {} }: Entry) => {
    const values = Object.values(MessageAttributes).map(({ StringValue }) => StringValue)
    const isForbidden = (text = '') => text === '' || /(?![\t\n\r\x7f-\x9f])[\p{Cc}\p{Cs}\ufffe\uffff]/u.test(text)
    return values.length > 10 || [MessageBody, ...values].some(isForbidden)
  }
  return failEntries(isBad, 'InvalidMessageContents', true)(call)
}

describe.skipIf(folder === undefined)('SQS and SNS', () => {
  let moto: MotoService
  beforeAll(async () => {
    moto = await startMoto(String(folder))
  })
  afterAll(() => moto.stop())

  /** Starts a relay that sends straight to the queue, or through a topic. */
  async function relayBy(way: string, scene: SqsScene): Promise<void> {
    scene.proxy.on(SEND, strictly)
    if (way === 'SQS') return void (await scene.relay())
    const { TopicArn = '' } = await scene.topics.createTopic({ Name: awsName() })
    const Attributes = way === 'SNS with raw delivery' ? { RawMessageDelivery: 'true' } : {}
    await scene.topics.subscribe({ TopicArn, Protocol: 'sqs', Endpoint: arnOf('sqs', scene.name), Attributes })
    await scene.relay({ broker: sns(scene.topics, { topicArn: TopicArn }) })
  }
  const WAYS = ['SQS', 'SNS with raw delivery', 'SNS without raw delivery']

  test.for([
    ['InternalError', false],
    ['InvalidParameterValue', true],
  ] as const)('if two of ten entries fail with %s, only those are sent again', async ([code, isSenderFault]) => {
    const scene = await sqsScene(moto.port)
    scene.proxy.on(
      SEND,
      failEntries((_, at) => at === 2 || at === 6, code, isSenderFault),
      1,
    )
    const ids = await scene.bench.commit(plain(10))
    await scene.relay()
    await scene.published()
    expect([sizesOf(scene)[0], sizesOf(scene).reduce((a, b) => a + b)]).toEqual([10, 12])
    await scene.consume()
    expect(await scene.done()).toEqual(ids.toSorted())
  })

  test('I8: with strictOrder, a failed entry of a FIFO group is not overtaken', async () => {
    const scene = await sqsScene(moto.port, { isFifo: true })
    scene.proxy.on(
      SEND,
      failEntries((_, at) => at === 0, 'InvalidParameterValue', true),
      2,
    )
    const ids = await scene.bench.commit(series('k', 5))
    await scene.relay({ strictOrder: true })
    await scene.consume()
    await scene.done()
    expect(await scene.applied()).toEqual(ids)
  })

  test.for([1, 3])(
    'after a lost answer with maxAttempts %i, the batch arrives twice and is applied once',
    async (maxAttempts) => {
      const scene = await sqsScene(moto.port, { maxAttempts })
      scene.proxy.on(SEND, loseAnswer, 1)
      const ids = await scene.bench.commit(plain(10))
      await scene.relay()
      await scene.published()
      expect((await scene.depth())?.ready).toBe(20)
      await scene.consume()
      expect(await scene.done()).toEqual(ids.toSorted())
    },
  )

  test('R52: after a lost answer a message that is sent at most once is not repeated; a client with retries quarantines it', async () => {
    for (const [maxAttempts, ready, quarantined] of [
      [1, 1, 0],
      [3, 0, 1],
    ] as const) {
      const scene = await sqsScene(moto.port, { maxAttempts })
      scene.proxy.on(SEND, loseAnswer, 1)
      await scene.bench.commit({ topic: 't', payload: 1, delivery: 'at-most-once' })
      const relay = await scene.relay()
      await eventually('its end', () =>
        scene.bench.events.some(({ event }) => event === 'dropped' || event === 'quarantined'),
      )
      await relay.stop()
      expect([(await scene.depth())?.ready, await scene.bench.quarantined()]).toEqual([ready, quarantined])
    }
  })

  test('a handler that outlasts visibilityMs keeps its message', async () => {
    const scene = await sqsScene(moto.port)
    const ids = await scene.bench.commit(plain(1))
    await scene.relay()
    const before = () => eventually('four renewals', () => scene.proxy.calls(RENEW).length >= 4)
    await scene.consume({ visibilityMs: 9_000, before })
    expect(await scene.done()).toEqual(ids)
    expect(scene.events.filter(({ event }) => event === 'lost' || event === 'duplicate')).toEqual([])
  })

  test.for<[string, Fault]>([
    ['renewals get no answer', () => 'cut'],
    ['twelve hours are over', failEntries(() => true, 'InvalidParameterValue', true)],
  ])(
    'if the visibility ends under a handler because %s, the message comes again and is applied once',
    async ([, fault]) => {
      const scene = await sqsScene(moto.port)
      const mend = scene.proxy.on(RENEW, fault)
      const ids = await scene.bench.commit(plain(1))
      await scene.relay()
      const { opened, open } = gate()
      await scene.consume({ visibilityMs: 2_000, before: () => opened })
      await seen(scene, 'lost')
      mend()
      open()
      expect(await scene.done()).toEqual(ids)
      await seen(scene, 'duplicate')
    },
  )

  test('I8: after a late delete that a FIFO queue refuses, the group goes on in order', async () => {
    const scene = await sqsScene(moto.port, { isFifo: true })
    scene.proxy.on(
      'DeleteMessageBatch',
      failEntries(() => true, 'ReceiptHandleIsInvalid', true),
      1,
    )
    const ids = await scene.bench.commit(series('k', 15))
    await scene.relay()
    await scene.consume({ visibilityMs: 3_000 })
    await scene.done()
    expect(await scene.applied()).toEqual(ids)
    await seen(scene, 'duplicate')
  })

  test('batches keep their limit, and a message over the limit of its queue is quarantined alone', async () => {
    const scene = await sqsScene(moto.port, { attributes: { MaximumMessageSize: '150000' } })
    const sized = (bytes: number) => ({ topic: 't', payload: 'x'.repeat(bytes) })
    const ids = await scene.bench.commit([
      sized(1),
      sized(160_000),
      ...Array.from({ length: 9 }, (_, at) => sized(at === 0 ? 1 : 140_000)),
    ])
    await scene.relay()
    await scene.consume()
    expect(await scene.done()).toEqual(ids.toSpliced(1, 1).toSorted())
    expect(await scene.bench.quarantined()).toBe(1)
    expect(Math.max(...scene.proxy.calls(SEND).map(({ input }) => JSON.stringify(input).length))).toBeLessThan(262_144)
  })

  test.for(WAYS)('forty headers, binary payloads and forbidden characters arrive unchanged through %s', async (way) => {
    const scene = await sqsScene(moto.port)
    const many = Object.fromEntries(Array.from({ length: 36 }, (_, at) => [`h${at}`, `v${at}`]))
    const headers = { 'a:b': 'c', 'AWS.x': 'y', empty: '', bell: '\x07\uffff', ...many }
    const payloads = [Buffer.from(Array.from({ length: 256 }, (_, at) => at)), Buffer.alloc(0), Buffer.from('"\uffff"')]
    const ids = await scene.bench.commit(
      payloads.map((payload) => ({ topic: 't', payload, contentType: 'text/plain', headers })),
    )
    const got = new Map<string, ReceivedMessage>()
    await relayBy(way, scene)
    await scene.consume({ decode: 'bytes', before: (message) => got.set(message.id, message) })
    expect(await scene.done()).toEqual(ids.toSorted())
    expect(ids.map((id) => Buffer.from(got.get(id)?.body as Uint8Array))).toEqual(payloads)
    for (const message of got.values()) expect(message.headers).toMatchObject(headers)
  })

  test('I8: throttled sends, polls and deletes park nothing and keep the order', async () => {
    const scene = await sqsScene(moto.port, { isFifo: true })
    for (const [action, times] of [
      [SEND, 6],
      ['ReceiveMessage', 3],
      ['DeleteMessageBatch', 2],
    ] as const) {
      scene.proxy.on(action, refuse('RequestThrottled'), times)
    }
    const ids = await scene.bench.commit(series('k', 25))
    await scene.relay()
    await scene.consume()
    await scene.done()
    expect(await scene.applied()).toEqual(ids)
    expect(scene.bench.events.filter(({ event }) => event === 'waiting')).toEqual([])
  })

  test('relay and consumer wait for a deleted queue, and go on when it is made anew', async () => {
    const scene = await sqsScene(moto.port)
    await scene.relay()
    const consumer = await scene.consume()
    const before = await scene.bench.commit(plain(3))
    await scene.done()
    await scene.direct.deleteQueue({ QueueUrl: scene.url })
    const sends = sizesOf(scene).length
    const after = await scene.bench.commit(plain(3))
    await eventually('both notice', () => sizesOf(scene).length > sends && consumer.health().state === 'disconnected')
    expect([await scene.bench.pending(), await scene.bench.parked()]).toEqual([3, 0])
    await createQueue(scene.direct, scene.name)
    expect(await scene.done()).toEqual([...before, ...after].toSorted())
  })

  test('a FIFO queue drops a resend within five minutes, and the inbox drops a later one', async () => {
    const scene = await sqsScene(moto.port, { isFifo: true })
    const message = { id: randomUUID(), topic: 't', payload: 1 }
    await scene.relay()
    const ready: unknown[] = []
    const afterWindow: Fault = ({ entries, forward }) =>
      forward(entries.map((one) => ({ ...one, MessageDeduplicationId: 'forgotten' })))
    for (const isLate of [false, false, true]) {
      if (isLate) scene.proxy.on(SEND, afterWindow)
      await scene.bench.commit(message)
      await scene.published()
      ready.push((await scene.depth())?.ready)
    }
    expect(ready).toEqual([1, 1, 2])
    await scene.consume()
    expect(await scene.done()).toEqual([message.id])
  })

  test('a long poll that never ends is given up, and so is a send', async () => {
    const scene = await sqsScene(moto.port)
    for (const action of ['ReceiveMessage', SEND, 'DeleteMessageBatch']) scene.proxy.on(action, () => 'hang', 1)
    await scene.consume()
    const ids = await scene.bench.commit(plain(3))
    await scene.relay({ publishTimeoutMs: 5_000 })
    expect(await scene.done()).toEqual(ids.toSorted())
  })

  test('relay and consumer work without the right to read attributes', async () => {
    const scene = await sqsScene(moto.port)
    scene.proxy.on('GetQueueAttributes', refuse('AccessDeniedException', 403))
    scene.proxy.on('GetTopicAttributes', refuse('AuthorizationError', 403))
    const ids = await scene.bench.commit(plain(3))
    await relayBy('SNS with raw delivery', scene)
    await scene.consume()
    expect(await scene.done()).toEqual(ids.toSorted())
  })
})
