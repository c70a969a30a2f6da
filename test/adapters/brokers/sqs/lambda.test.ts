import { expect, onTestFinished, test, vi } from 'vitest'
import { type SqsLambdaOptions, sqsLambda } from '../../../../src/adapters/brokers/sqs/index.ts'
import { createOnce, type ReceivedMessage } from '../../../../src/index.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { Latch } from '../../../support/http/latch.ts'
import { sqsRecord } from '../../../support/lambda-events.ts'

const BROKEN = new Error('broken')

function lambda(options?: SqsLambdaOptions) {
  const applied: ReceivedMessage[] = []
  const failing = new Set(['b'])
  const inbox = createOnce({ store: memory(), quiet: true }).inbox({
    name: 'billing',
    eager: true,
    handle({ message }) {
      if (failing.has(message.id)) throw BROKEN
      applied.push(message)
    },
  })
  return { handler: sqsLambda(inbox, options), inbox, applied, failing, ids: () => applied.map(({ id }) => id) }
}

const failures = (...ids: string[]) => ({ batchItemFailures: ids.map((id) => ({ itemIdentifier: `sqs-${id}` })) })

test('by default a failure throws, and the batch that comes again applies only the failed message', async () => {
  const { handler, failing, ids } = lambda()
  await expect(handler({ Records: ['a', 'b', 'c'].map((id) => sqsRecord(id)) })).rejects.toBe(BROKEN)
  failing.clear()
  expect(await handler({ Records: ['a', 'b', 'c'].map((id) => sqsRecord(id, { receives: 2 })) })).toEqual(failures())
  expect(ids()).toEqual(['a', 'c', 'b'])
})

test('with batchItemFailures the failed messages are named by their ids in SQS', async () => {
  const { handler } = lambda({ batchItemFailures: true })
  expect(await handler({ Records: ['a', 'b', 'c'].map((id) => sqsRecord(id)) })).toEqual(failures('b'))
})

test('I8: a failure in a FIFO queue fails the rest of its group, and other groups go on', async () => {
  const { handler, ids } = lambda({ batchItemFailures: true })
  const groups = { z: 'g', a: 'g', b: 'g', y: 'other', c: 'other', d: 'g', e: 'other' }
  const Records = Object.entries(groups).map(([id, group]) => sqsRecord(id, { group }))
  expect(await handler({ Records })).toEqual(failures('b', 'd'))
  const appliedIn = (group: string) => ids().filter((id) => Reflect.get(groups, id) === group)
  expect([appliedIn('g'), appliedIn('other')]).toEqual([
    ['z', 'a'],
    ['y', 'c', 'e'],
  ])
})

test.each([
  ['standard', {}, ['hangs']],
  ['FIFO', { hangs: 'g', a: 'other', b: 'third', later: 'g' }, ['hangs', 'later']],
])("before the function's time ends, only the unfinished messages of a %s queue fail", async (_, groups, failed) => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout'] })
  onTestFinished(() => void vi.useRealTimers())
  const [hanging, others, applied, warnings] = [new Latch(), new Latch(), new Set<string>(), [] as string[]]
  const inbox = createOnce({ store: memory(), onEvent: ({ message }) => void warnings.push(message) }).inbox({
    name: 'billing',
    handlerTimeoutMs: 600_000,
    handle: ({ message }) => (message.id === 'hangs' ? hanging.wait() : undefined),
    onEvent(event) {
      if (event.event === 'applied' && applied.add(event.id).size === 4 - failed.length) void others.wait()
    },
  })
  const Records = ['hangs', 'a', 'b', 'later'].map((id) =>
    sqsRecord(id, id in groups ? { group: Reflect.get(groups, id) } : {}),
  )
  const answer = sqsLambda(inbox, { batchItemFailures: true })({ Records }, { getRemainingTimeInMillis: () => 300_000 })
  await Promise.all([hanging.reached, others.reached])
  await vi.advanceTimersByTimeAsync(297_999)
  expect(await Promise.race([answer, Promise.resolve('running')])).toBe('running')
  await vi.advanceTimersByTimeAsync(1)
  expect(await answer).toEqual(failures(...failed))
  expect(warnings.join()).toContain("Raise the function's timeout")
})

test.each([undefined, 'group'])('a batch runs no more messages at once than the store can (%s)', async (group) => {
  const running = { now: 0, most: 0 }
  const store = memory()
  const inbox = createOnce({ store: { ...store, traits: { transactionsMax: 2 } } }).inbox({
    name: 'billing',
    async handle() {
      running.now += 1
      running.most = Math.max(running.most, running.now)
      await expect.poll(() => running.most, { timeout: 60_000 }).toBeGreaterThan(1)
      running.now -= 1
    },
  })
  const Records = ['a', 'b', 'c', 'd', 'e'].map((id) => sqsRecord(id, group === undefined ? {} : { group: id }))
  expect([await sqsLambda(inbox)({ Records }), running.most]).toEqual([failures(), 2])
})

test('a notification of SNS with packed headers is the same message as its raw delivery', async () => {
  const { handler, applied } = lambda()
  const attributes = { 'eo-id': 'a', 'eo-topic': 'paid', 'eo-headers': '{"tenant":"acme"}' }
  const body = JSON.stringify({
    Type: 'Notification',
    TopicArn: 'arn:aws:sns:eu-west-1:123456789012:shop',
    Message: '{"cents":1}',
    MessageAttributes: Object.fromEntries(
      Object.entries(attributes).map(([name, Value]) => [name, { Type: 'String', Value }]),
    ),
  })
  await handler({ Records: [{ ...sqsRecord('other'), body, messageAttributes: {} }] })
  await handler({ Records: [sqsRecord('a')] })
  expect(applied).toMatchObject([{ id: 'a', type: 'paid', body: { cents: 1 }, headers: { tenant: 'acme' } }])
})

test('an event of another service and wrong arguments are refused', async () => {
  const { handler, inbox } = lambda()
  await expect(handler({ Records: [{ EventSource: 'aws:sns', Sns: {} }] } as never)).rejects.toThrow('event of SQS')
  await expect(handler({ source: 'aws.events' } as never)).rejects.toThrow('event of SQS')
  expect(() => sqsLambda({} as never)).toThrow('once.inbox()')
  expect(() => sqsLambda(inbox, { batchItemFailures: 'yes' as never })).toThrow('batchItemFailures')
})
