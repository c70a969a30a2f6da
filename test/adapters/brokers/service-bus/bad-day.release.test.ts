/** Azure's client against the stand-in, with the credits of the Standard tier. */
import { describe, expect, type TestContext, test } from 'vitest'
import { serviceBus, serviceBusQueue } from '../../../../src/adapters/brokers/service-bus/index.ts'
import { createOnce } from '../../../../src/index.ts'
import { kindsOf } from '../../../../tools/conformance/broker/scene.ts'
import { memory } from '../../../../tools/memory/store/index.ts'
import { tcpProxy } from '../../../../tools/services/tcp-proxy.ts'
import { isRealNamespace, openNamespace } from '../../../support/azure/namespace.ts'
import { THROTTLED } from '../../../support/azure/requests.ts'
import { connectionStringOf } from '../../../support/azure/stand-in.ts'
import { busScene } from '../../../support/scenes/service-bus.ts'
import { BAD, badDayClaims, GOOD } from '../bad-day.ts'

const FORBIDDEN = { status: 401, condition: 'amqp:unauthorized-access', description: "'Send' claim(s) are required." }
const FULL = { status: 403, condition: 'amqp:resource-limit-exceeded', description: 'The entity is full.' }
/** The descriptor of the frame that ends an AMQP session. */
const END_FRAME = Buffer.from([0x00, 0x53, 0x17])

describe.skipIf(isRealNamespace)('Service Bus', () => {
  badDayClaims(async (fault, { onTestFinished }) => {
    const namespace = await openNamespace()
    const { standIn } = namespace
    const proxy = await tcpProxy({ target: { port: standIn.port } })
    onTestFinished(() => namespace.close().then(() => proxy.close()))
    for (const topic of [GOOD, BAD]) standIn.entities.create('queue', topic)
    standIn.credits.perSecond = 1_000
    standIn.delayMs = fault === 'slow' ? 250 : 10
    standIn.fault = (operation, path) =>
      operation === 'send' && path === BAD ? (fault === 'forbidden' ? FORBIDDEN : FULL) : undefined
    const silence = fault === 'silent' ? proxy.hold(() => true) : undefined
    return {
      broker: serviceBus(namespace.client(undefined, connectionStringOf(proxy.port)), { entity: ({ topic }) => topic }),
      stored: async (topic) =>
        [...(standIn.entities.queue(topic)?.messages ?? [])].map(({ message }) => String(message.message_id)),
      isAwaited: () => (silence?.count ?? 0) > 0,
      async mend() {
        standIn.fault = undefined
        silence?.disarm()
      },
    }
  })

  test('I8: one throttled request is sent again, and gives no other request up', async (context) => {
    const { scene, namespace, queue } = await busScene(context)
    const publisher = await scene.publisher()
    let sends = 0
    namespace.standIn.fault = (operation) => (operation === 'send' && ++sends === 1 ? THROTTLED : undefined)
    const messages = [...scene.messages(150, 't', { orderingKey: 'a' }), ...scene.messages(150, 't')]
    expect(new Set(await kindsOf(publisher, messages))).toEqual(new Set(['confirmed']))
    const stored = [...(namespace.standIn.entities.queue(queue)?.messages ?? [])].map(
      ({ message }) => message.message_id,
    )
    const ofKey = messages.slice(0, 150).map(({ id }) => id)
    expect([stored.length, stored.filter((id) => ofKey.includes(String(id)))]).toEqual([300, ofKey])
  })

  test.for([false, true])(
    'a consumer that uses its credits up applies each message, and makes no dead letter (sessions: %s)',
    async (requiresSession, context) => {
      const { scene, source, namespace, holds } = await busScene(context, { requiresSession, lockDuration: 'PT5S' })
      const ids = await scene.fill(200)
      namespace.standIn.credits.perSecond = 70
      const once = createOnce({ store: memory(), quiet: true })
      const applied: string[] = []
      const consumer = once.consumer({
        name: 'billing',
        source,
        eager: true,
        handle: ({ message }) => void applied.push(message.id),
      })
      context.onTestFinished(() => consumer.stop())
      await consumer.start()
      await holds(0)
      expect(applied.toSorted()).toEqual(ids.toSorted())
      expect(namespace.standIn.credits.throttled).toBeGreaterThan(0)
    },
  )

  test('a session whose messages alone would use up the credits of each second is still settled', async (context) => {
    const { scene, source, namespace, holds } = await busScene(context, { requiresSession: true })
    await scene.fill(40, { orderingKey: 'k' })
    namespace.standIn.credits.perSecond = 20
    const consumer = createOnce({ store: memory(), quiet: true }).consumer({
      name: 'a',
      source,
      prefetch: 50,
      handle() {},
    })
    context.onTestFinished(() => consumer.stop())
    await consumer.start()
    await holds(0)
  })

  test('a busy session does not keep the messages of another one waiting', async (context) => {
    const { scene, source } = await busScene(context, { requiresSession: true })
    await scene.fill(200, { orderingKey: 'busy' })
    const { subscription, deliveries, has } = await scene.read(source, 20)
    await has(20)
    await scene.fill(1, { orderingKey: 'other' })
    const isServed = () => deliveries.some(({ orderingKey }) => orderingKey === 'other')
    // One acknowledgement for each look, as from a slow handler.
    let settled = 0
    await scene.eventually('the other session is served', () => {
      if (settled < 150) settled += subscription.ack(deliveries.slice(settled, settled + 1))
      return isServed()
    })
  })
})

describe.skipIf(isRealNamespace).concurrent('an open connection to Service Bus', () => {
  async function behindProxy(context: TestContext, requiresSession = false) {
    const bus = await busScene(context, { requiresSession, lockDuration: 'PT5S' })
    const proxy = bus.scene.owns(await tcpProxy({ target: bus.namespace.standIn }))
    return { ...bus, proxy, client: bus.namespace.client(undefined, connectionStringOf(proxy.port)) }
  }

  test.for([false, true])(
    'is reported and replaced if it falls silent under an idle consumer (sessions: %s)',
    async (sessions, context) => {
      const { scene, client, queue, proxy, namespace } = await behindProxy(context, sessions)
      const { states, has } = await scene.read(serviceBusQueue(client, { queue, sessions }), 1)
      const before = states.length
      proxy.silence()
      namespace.standIn.cut()
      await scene.fill(1)
      await has(1)
      expect(states.slice(before)).toContain('closed')
    },
  )

  test('is replaced if it falls silent under a relay', async (context) => {
    const { scene, client, queue, proxy } = await behindProxy(context)
    const publisher = scene.owns(serviceBus(client, { entity: queue }).openPublisher({ publishTimeoutMs: 10_000 }))
    await publisher.ready(scene.signal())
    proxy.silence()
    expect(await kindsOf(publisher, scene.messages(1, 't'))).toEqual(['disconnected'])
    await publisher.ready(scene.signal())
    expect(await kindsOf(publisher, scene.messages(1, 't'))).toEqual(['confirmed'])
  })

  test('stays if it is idle and answers', async (context) => {
    const { scene, client, queue, proxy } = await behindProxy(context)
    const { states, has } = await scene.read(serviceBusQueue(client, { queue }), 1)
    const before = [...states]
    let ends = 0
    proxy.hold((packet) => {
      if (packet.includes(END_FRAME)) ends += 1
      return false
    })
    for (const count of [1, 2, 3]) await scene.eventually(`ping ${count} has ended`, () => ends >= count)
    await scene.fill(1)
    await has(1)
    expect(states).toEqual(before)
  })
})
