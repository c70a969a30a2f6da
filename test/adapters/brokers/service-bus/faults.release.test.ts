/** Faults under Azure's real client. The stand-in and a proxy make them, so they do not run on a real namespace. */
import { describe, expect, test } from 'vitest'
import { serviceBus, serviceBusQueue } from '../../../../src/adapters/brokers/service-bus/index.ts'
import type { ConnectionState } from '../../../../src/index.ts'
import { assertSameIds, idsOf, kindsOf, message, publish } from '../../../../tools/conformance/broker/scene.ts'
import { tcpProxy } from '../../../../tools/services/tcp-proxy.ts'
import { isRealNamespace } from '../../../support/azure/namespace.ts'
import { connectionStringOf, MESSAGE_BYTES_MAX } from '../../../support/azure/stand-in.ts'
import { busScene } from '../../../support/scenes/service-bus.ts'

const BUSY = { status: 503, condition: 'com.microsoft:server-busy', description: 'The request was throttled.' }
const reasonOf = (state: ConnectionState) => (state.kind === 'open' ? '' : state.reason)

describe.skipIf(isRealNamespace).concurrent('Service Bus', () => {
  test('an acknowledgement after the lock has ended is reported as lost, and the message comes again', async (context) => {
    const { scene, source, namespace, queue, holds } = await busScene(context)
    await scene.fill(1)
    const { subscription, deliveries, lost, states, has } = await scene.read(source, 1)
    await has(1)
    const before = [...states]
    namespace.standIn.entities.queue(queue)?.endLocks()
    subscription.ack(deliveries)
    await has(2)
    expect([lost, deliveries[1]?.redelivered, states]).toEqual([[deliveries[0]], true, before])
    subscription.ack(deliveries)
    await holds(0)
  })

  test.for([false, true])(
    'a failed renewal is repeated; if all fail the message is lost (sessions: %s)',
    async (requiresSession, context) => {
      const { scene, source, namespace } = await busScene(context, { lockDuration: 'PT24S', requiresSession })
      let renewals = 0
      namespace.standIn.fault = (operation) => {
        if (!operation.startsWith('renew-')) return undefined
        renewals += 1
        return renewals === 2 ? undefined : BUSY
      }
      await scene.fill(1)
      const { deliveries, lost, has } = await scene.read(source, 1)
      await scene.eventually('a third renewal', () => renewals >= 3)
      expect(lost).toEqual([])
      await has(2)
      expect(lost).toEqual([deliveries[0]])
    },
  )

  test.for(['ack', 'release', 'reject'] as const)(
    'a throttled %s loses only its own delivery',
    async (act, context) => {
      const { scene, source, namespace, holds } = await busScene(context, { lockDuration: 'PT300S' })
      await scene.fill(3)
      const { subscription, deliveries, lost, states, has } = await scene.read(source, 3)
      await has(3)
      const [before, first] = [[...states], deliveries.slice(0, 1)]
      namespace.standIn.fault = (operation) => (operation === 'settle' ? BUSY : undefined)
      subscription[act]?.(first, 'unreadable')
      await scene.eventually('the delivery is lost', () => lost.length > 0)
      namespace.standIn.fault = undefined
      expect([lost, states, subscription.ack(deliveries)]).toEqual([first, before, 2])
      await holds(1)
    },
  )

  test('a throttled request for a session leaves the other sessions alone', async (context) => {
    const { scene, source, namespace } = await busScene(context, { lockDuration: 'PT300S', requiresSession: true })
    await scene.fill(1)
    let accepts = 0
    namespace.standIn.fault = (operation) => (operation === 'accept-session' && ++accepts > 1 ? BUSY : undefined)
    const { subscription, deliveries, lost, has } = await scene.read(source, 10)
    await has(1)
    await scene.eventually('each loop has asked twice', () => accepts > 8)
    expect([lost, subscription.ack(deliveries)]).toEqual([[], 1])
  })

  test('a lost link loses its deliveries, and they come again before their locks end', async (context) => {
    const { scene, source, namespace, queue, holds } = await busScene(context, { lockDuration: 'PT300S' })
    await scene.fill(3)
    const { subscription, deliveries, lost, has } = await scene.read(source, 3)
    await has(3)
    const old = deliveries.slice()
    for (const link of namespace.standIn.entities.queue(queue)?.readers ?? [])
      link.end('amqp:link:detach-forced', 'Moved.')
    await has(6)
    expect([lost, subscription.ack(old), subscription.ack(deliveries)]).toEqual([old, 0, 3])
    await holds(0)
  })

  test('an acknowledgement counts after the client has closed its link', async (context) => {
    const { scene, namespace, queue, holds } = await busScene(context)
    const proxy = scene.owns(await tcpProxy({ target: namespace.standIn }))
    const client = namespace.client(undefined, connectionStringOf(proxy.port))
    await scene.fill(1)
    const { subscription, deliveries, has } = await scene.read(serviceBusQueue(client, { queue }), 10)
    await has(1)
    // The client closes a link whose drain is not answered within 200 ms.
    const stored = namespace.standIn.entities.queue(queue)
    const drain = proxy.hold(() => true)
    await subscription.stop()
    drain.release()
    await scene.eventually('the link is closed', () => stored?.readers.size === 0)
    expect(subscription.ack(deliveries)).toBe(1)
    await holds(0)
    await subscription.close()
    await client.close()
  })

  test('a resend after a lost answer is dropped within the window, and stored after it', async (context) => {
    const { scene, namespace, queue, holds } = await busScene(context, { requiresDuplicateDetection: true })
    const proxy = await tcpProxy({ target: namespace.standIn })
    context.onTestFinished(() => proxy.close())
    const broker = serviceBus(namespace.client(undefined, connectionStringOf(proxy.port)), { entity: queue })
    const publisher = scene.owns(broker.openPublisher({ publishTimeoutMs: 5_000 }))
    await publisher.ready(scene.signal())
    const sent = message('t')
    const fault = proxy.swallow(sent.id)
    expect((await publish(publisher, sent)).kind).toBe('disconnected')
    await holds(1)
    fault.disarm()
    const patient = await scene.publisher()
    expect((await publish(patient, sent)).kind).toBe('confirmed')
    await holds(1)
    namespace.standIn.entities.all.get(queue)?.seen.set(` ${sent.id}`, 0)
    expect((await publish(patient, sent)).kind).toBe('confirmed')
    await holds(2)
  })

  test('of messages around the size limit each is confirmed or invalid, and the link stays open', async (context) => {
    const { scene, holds } = await busScene(context)
    const sizes = [1, -2_000, -400, -100, 0, 1, 100_000].map((more, at) => (at === 0 ? 1 : MESSAGE_BYTES_MAX + more))
    const sent = sizes.map((size) => message('t', { payload: Buffer.alloc(size), orderingKey: 'k' }))
    const kinds = await kindsOf(await scene.publisher(), [...sent, message('t', { orderingKey: 'k' })])
    expect(kinds.join(' ')).toMatch(/^confirmed confirmed (confirmed|invalid) (invalid ){4}confirmed$/)
    await holds(kinds.filter((kind) => kind === 'confirmed').length)
  })

  test('the tenth failed delivery makes a dead letter, which returns only under a new MessageId', async (context) => {
    const { scene, source, client, queue, holds } = await busScene(context, { requiresDuplicateDetection: true })
    const ids = await scene.fill(1)
    const { subscription, deliveries, has } = await scene.read(source, 1)
    for (let count = 1; count <= 10; count += 1) {
      await has(count)
      subscription.release(deliveries)
    }
    await holds(0, 1)
    const options = { subQueueType: 'deadLetter', skipParsingBodyAsJson: true } as const
    const [dead] = await client.createReceiver(queue, options).peekMessages(1)
    const sender = client.createSender(queue)
    await sender.sendMessages({ ...dead, body: dead?.body })
    await holds(0, 1)
    await sender.sendMessages({ ...dead, body: dead?.body, messageId: 'new' })
    await has(11)
    expect(idsOf(deliveries.slice(10))).toEqual(ids)
  })

  test('I8: a session that another consumer has taken is lost, and goes on there in its order', async (context) => {
    const { scene, source, namespace, queue } = await busScene(context, { requiresSession: true })
    const ids = await scene.fill(5, { orderingKey: 'k' })
    const first = await scene.read(source, 2)
    await first.has(2)
    const second = await scene.read(serviceBusQueue(namespace.client(), { queue, sessions: true }), 10)
    await first.subscription.stop()
    await scene.quiet()
    expect(second.deliveries).toEqual([])
    namespace.standIn.entities.queue(queue)?.endLocks()
    await scene.drain(second, ids)
    await scene.eventually('the loss', () => first.lost.length === 2)
    expect([idsOf(second.deliveries), first.subscription.ack(first.deliveries)]).toEqual([ids, 0])
  })

  test('a missing entity is named, and messages flow once it exists', async (context) => {
    const { scene, namespace, client, queue } = await busScene(context)
    const broker = serviceBus(client, { entity: 'later' })
    const waiting = scene.owns(broker.openPublisher(scene))
    const reading = scene.read(serviceBusQueue(client, { queue: 'later' }), 10)
    await scene.eventually('the reason', () => reasonOf(waiting.state).startsWith('MessagingEntityNotFound'))
    expect(broker.advise?.(reasonOf(waiting.state))).toMatch(/^Create the queue/)
    const routing = scene.owns(serviceBus(client, { entity: ({ topic }) => topic }).openPublisher(scene))
    await routing.ready(scene.signal())
    expect(await kindsOf(routing, [message('later'), message(queue)])).toEqual(['returned', 'confirmed'])
    await namespace.admin.createQueue('later')
    await waiting.ready(scene.signal())
    expect([(await publish(waiting, message('t'))).kind, (await publish(routing, message('later'))).kind]).toEqual([
      'confirmed',
      'confirmed',
    ])
    await (await reading).has(2)
  })

  test.for([false, true])(
    'a cut connection loses its deliveries, and they come again (sessions: %s)',
    async (requiresSession, context) => {
      const { scene, source, namespace, queue, holds } = await busScene(context, { requiresSession })
      const ids = await scene.fill(5, { orderingKey: 'k' })
      const { subscription, deliveries, lost, states, has } = await scene.read(source, 10)
      await has(5)
      const { acceptors } = namespace.standIn.entities.queue(queue) ?? {}
      await scene.eventually('no request is in flight', () => acceptors?.size === (requiresSession ? 4 : 0))
      const old = deliveries.slice()
      await scene.setup.disconnect()
      await has(10)
      expect([lost, states.includes('closed'), subscription.ack(old)]).toEqual([old, true, 0])
      assertSameIds(deliveries.slice(5), ids)
      subscription.ack(deliveries)
      await holds(0)
    },
  )

  test('a refused token is named without the key, and messages flow once it is accepted', async (context) => {
    const { scene, source, namespace } = await busScene(context)
    const refusal = { status: 401, description: 'InvalidSignature: The token has an invalid signature.' }
    namespace.standIn.fault = (operation) => (operation === 'put-token' ? refusal : undefined)
    const publisher = scene.owns(scene.setup.broker.openPublisher(scene))
    const reading = scene.read(source, 1)
    await scene.eventually('the reason', () => reasonOf(publisher.state).startsWith('Unauthorized'))
    expect(reasonOf(publisher.state)).toBe(`UnauthorizedAccess: ${refusal.description}`)
    namespace.standIn.fault = undefined
    await publisher.ready(scene.signal())
    expect((await publish(publisher, message('t'))).kind).toBe('confirmed')
    await (await reading).has(1)
  })

  test('throttling counts no attempt, and a full queue does', async (context) => {
    const { scene, namespace } = await busScene(context)
    const publisher = await scene.publisher()
    const full = { status: 403, condition: 'amqp:resource-limit-exceeded', description: 'The entity is full.' }
    for (const [failure, kind] of [
      [full, 'refused'],
      [BUSY, 'disconnected'],
    ] as const) {
      namespace.standIn.fault = (operation) => (operation === 'send' ? failure : undefined)
      expect(await kindsOf(publisher, scene.messages(2, 't'))).toEqual([kind, kind])
    }
  })

  test('a forgotten option sessions is named, for the relay and the consumer', async (context) => {
    const { scene, client, queue } = await busScene(context, { requiresSession: true })
    const broker = serviceBus(client, { entity: queue })
    const publisher = scene.owns(broker.openPublisher(scene))
    await publisher.ready(scene.signal())
    const result = await publish(publisher, message('t'))
    expect(result.kind === 'refused' && broker.advise?.(result.reason)).toMatch(/option sessions/)
    const source = serviceBusQueue(client, { queue })
    const advice: unknown[] = []
    const giveUp = new AbortController()
    const onState = (state: ConnectionState) => void advice.push(source.advise?.(reasonOf(state)))
    const subscribing = source.subscribe({ prefetch: 1, onDelivery() {}, onState }, giveUp.signal)
    await scene.eventually('the advice', () => advice.some((one) => /option sessions/.test(String(one))))
    giveUp.abort()
    await subscribing.then(
      (subscription) => subscription.close(),
      () => {},
    )
  })

  test('a consumer goes on asking for sessions after the service has had none for it', async (context) => {
    const { scene, namespace, queue } = await busScene(context, { requiresSession: true })
    const reader = await scene.read(serviceBusQueue(namespace.client(), { queue, sessions: true }), 1)
    const acceptors = namespace.standIn.entities.queue(queue)?.acceptors ?? new Map()
    await scene.eventually('four links wait', () => acceptors.size === 4)
    const before = [...reader.states]
    for (const link of acceptors.keys()) link.end('com.microsoft:timeout', 'No session was free.')
    acceptors.clear()
    await scene.drain(reader, await scene.fill(1))
    expect(reader.states).toEqual(before)
  })
})
