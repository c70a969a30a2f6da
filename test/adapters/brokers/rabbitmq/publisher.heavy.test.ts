/**
 * The RabbitMQ publisher while its node is killed, blocked, cut off or reconfigured.
 */
import amqp from 'amqplib'
import { describe, expect, test } from 'vitest'
import { rabbitmq, rabbitmqQueue } from '../../../../src/adapters/brokers/rabbitmq/index.ts'
import type { ConnectionState, Delivery, OutgoingMessage } from '../../../../src/contracts/broker/contract.ts'
import { brokerConformance } from '../../../../tools/conformance/broker/index.ts'
import { rabbitHarness } from '../../../support/harnesses/rabbitmq.ts'
import { canStartNode, eventually, uniqueName } from '../../../support/rabbitmq.ts'
import {
  cleanups,
  connect,
  drain,
  message,
  node,
  openPublisher,
  PAYLOAD_BYTES_MAX,
  proxy,
  reconnect,
  send,
  sendUntilSettled,
  useOwnNode,
  within,
  world,
} from './own-node.ts'

describe.skipIf(!canStartNode)('RabbitMQ node of our own', () => {
  useOwnNode()

  const harness = rabbitHarness({ connect, payloadBytesMax: PAYLOAD_BYTES_MAX, block: (on) => node.memoryAlarm(on) })
  for (const each of brokerConformance.filter(({ needs }) => needs === 'block' || needs === 'size-limit')) {
    test(`conformance: ${each.name}`, () => each.run(harness, expect.unreachable))
  }

  test('B49 SC32 R29: SIGKILL of the node with 100 unconfirmed settles each once, and resent none is missing', async () => {
    const here = world()
    // Far beyond this test's bound, so a publish can only settle because the loss was noticed.
    const { publisher } = openPublisher(here, { publishTimeoutMs: 60_000 })
    await publisher.ready(within())
    await node.flush()
    const messages = Array.from({ length: 100 }, () => message())
    const sent = send(publisher, messages)
    await node.kill()
    await sent.done
    expect(sent.settledTwice()).toBe(0)
    expect(sent.kinds().every((kind) => kind === 'confirmed' || kind === 'disconnected')).toBe(true)
    expect(sent.kinds()).toContain('disconnected')
    expect(publisher.state.kind).toBe('closed')
    await node.start()
    await publisher.ready(within(30_000))
    const again = messages.filter((_, index) => sent.results[index]?.kind !== 'confirmed')
    expect(new Set(await sendUntilSettled(publisher, again))).toEqual(new Set(['confirmed']))
    const ids = new Set(await drain(here.queue))
    expect(messages.filter(({ id }) => !ids.has(id))).toEqual([])
  }, 90_000)

  test('R28: connections closed by the broker come back with topology asserted again, and the state says why', async () => {
    const here = world()
    const { publisher, states } = openPublisher(here)
    const deliveries: Delivery[] = []
    const sourceStates: ConnectionState[] = []
    const source = rabbitmqQueue(connect, here.queue, { topology: here.topology, reconnect })
    const subscription = await source.subscribe(
      {
        prefetch: 5,
        onDelivery: (delivery) => void deliveries.push(delivery),
        onState: (state) => void sourceStates.push(state),
      },
      within(),
    )
    cleanups.push(() => subscription.close())
    await publisher.ready(within())
    await node.closeConnections('operator says go away')
    const said = (list: ConnectionState[]) =>
      list.some((state) => state.kind === 'closed' && state.reason.includes('operator says go away'))
    await eventually('both know why', () => said(states) && said(sourceStates))
    await publisher.ready(within())
    await send(publisher, [message()]).done
    await eventually('a delivery', () => deliveries.length === 1)
  })

  test('B53: under a memory alarm nothing counts, the state says why, and publishing resumes on the same connection', async () => {
    const here = world()
    let opened = 0
    const { publisher, states } = openPublisher(here, {
      publishTimeoutMs: 5_000,
      connect: () => {
        opened += 1
        return connect()
      },
    })
    await publisher.ready(within())
    await node.memoryAlarm(true)
    try {
      // The broker reports the block at the first message. Messages sent until then time out.
      const first = send(
        publisher,
        Array.from({ length: 3_000 }, () => message()),
      )
      await first.done
      expect(new Set(first.kinds())).toEqual(new Set(['disconnected']))
      expect(publisher.state).toMatchObject({ kind: 'blocked', reason: expect.stringContaining('memory') })
      const second = send(publisher, [message()])
      await second.done
      expect(second.results[0]).toMatchObject({ kind: 'disconnected', reason: expect.stringContaining('memory') })
      await expect(publisher.ready(AbortSignal.timeout(200))).rejects.toThrow()
    } finally {
      await node.memoryAlarm(false)
    }
    await publisher.ready(within())
    const last = message()
    const third = send(publisher, [last])
    await third.done
    expect(third.kinds()).toEqual(['confirmed'])
    expect(opened).toBe(1)
    expect(states.map(({ kind }) => kind)).toEqual(['open', 'blocked', 'open'])
    expect(await drain(here.queue)).toContain(last.id)
  })

  test('B53: closing a blocked publisher is bounded', async () => {
    const here = world()
    const { publisher } = openPublisher(here, { publishTimeoutMs: 500 })
    await publisher.ready(within())
    await node.memoryAlarm(true)
    try {
      const sent = send(publisher, [message()])
      await publisher.close()
      await sent.done
      expect(sent.kinds()).toEqual(['disconnected'])
    } finally {
      await node.memoryAlarm(false)
    }
  })

  test('B49: a network that falls silent ends every publish at its time-out, and a new connection takes over', async () => {
    const here = world()
    const { publisher } = openPublisher(here, { publishTimeoutMs: 800 })
    await publisher.ready(within())
    proxy.silence()
    const sent = send(
      publisher,
      Array.from({ length: 2_000 }, () => message()),
    )
    await sent.done
    expect(new Set(sent.kinds())).toEqual(new Set(['disconnected']))
    await publisher.ready(within())
    const again = send(publisher, [message()])
    await again.done
    expect(again.kinds()).toEqual(['confirmed'])
  })

  test('R28: while the broker refuses connections there is one attempt at a time, and ready waits for the first that works', async () => {
    const here = world()
    let attempts = 0
    let open = 0
    let openMost = 0
    proxy.refuse()
    const { publisher } = openPublisher(here, {
      connect: async () => {
        attempts += 1
        open += 1
        openMost = Math.max(openMost, open)
        try {
          return await connect()
        } finally {
          open -= 1
        }
      },
    })
    const ready = publisher.ready(within())
    await eventually('a few attempts', () => attempts >= 4)
    expect(publisher.state).toMatchObject({ kind: 'closed', reason: expect.stringContaining('ECONNREFUSED') })
    await proxy.pass()
    await ready
    expect(openMost).toBe(1)
  })

  test('B55: a connect function that never answers is given up in time, and its late connection is closed', async () => {
    const here = world()
    const { promise: held, resolve: late } = Promise.withResolvers<void>()
    let calls = 0
    let closed = false
    const publisher = rabbitmq(
      async () => {
        calls += 1
        if (calls > 1) return connect()
        await held
        const connection = await connect()
        connection.on('close', () => {
          closed = true
        })
        return connection
      },
      { exchange: here.exchange, topology: here.topology, reconnect, openTimeoutMs: 300 },
    ).openPublisher({ publishTimeoutMs: 1_000 })
    cleanups.push(() => publisher.close())
    await publisher.ready(within())
    // On a busy machine a real connection may miss the limit too.
    const callsWhenReady = calls
    late()
    await eventually('the late connection is closed', () => closed)
    expect(calls).toBe(callsWhenReady)
  })

  test('a publisher that is closed while it connects reports the close and not a time-out', async () => {
    const { exchange } = world()
    const states: ConnectionState[] = []
    const silent = rabbitmq(() => new Promise<never>(() => {}), { exchange })
    const publisher = silent.openPublisher({ publishTimeoutMs: 1_000, onState: (state) => states.push(state) })
    await publisher.close()
    expect(states).toEqual([{ kind: 'closed', reason: 'closed by its user' }])
  })

  test('R28: an exchange that is deleted under the publisher is declared again with its bindings', async () => {
    const here = world()
    const { publisher, states } = openPublisher(here)
    await publisher.ready(within())
    const admin = await amqp.connect(node.url)
    const channel = await admin.createChannel()
    await channel.deleteExchange(here.exchange)
    const sent = send(publisher, [message(), message()])
    await sent.done
    expect(sent.kinds()).toEqual(['disconnected', 'disconnected'])
    expect(states.some((state) => state.kind === 'closed' && state.reason.includes('no exchange'))).toBe(true)
    await publisher.ready(within())
    const again = send(publisher, [message(), message()])
    await again.done
    expect(again.kinds()).toEqual(['confirmed', 'confirmed'])
    await admin.close()
  })

  test('R24: without topology a missing exchange is reported before anything is published', async () => {
    const exchange = uniqueName('nowhere')
    const publisher = rabbitmq(connect, { exchange, reconnect }).openPublisher({ publishTimeoutMs: 1_000 })
    cleanups.push(() => publisher.close())
    await eventually(
      'the reason',
      () => publisher.state.kind === 'closed' && publisher.state.reason.includes('no exchange'),
    )
    const sent = send(publisher, [message()])
    await sent.done
    expect(sent.kinds()).toEqual(['disconnected'])
  })

  test('a message over max_message_size is invalid, the limit is remembered, and no other message is blamed', async () => {
    const here = world()
    const { publisher } = openPublisher(here)
    await publisher.ready(within())
    const large = message('known.large', Buffer.alloc(PAYLOAD_BYTES_MAX + 1, 'x'))
    const messages = [message(), message(), large, message(), message()]
    const sent = send(publisher, messages)
    await sent.done
    expect(sent.results[2]).toMatchObject({
      kind: 'invalid',
      reason: expect.stringContaining(String(PAYLOAD_BYTES_MAX)),
    })
    for (const index of [0, 1, 3, 4]) expect(['confirmed', 'disconnected']).toContain(sent.results[index]?.kind)
    await publisher.ready(within())
    const again = send(publisher, [message(), large, message()])
    await again.done
    expect(again.kinds()).toEqual(['confirmed', 'invalid', 'confirmed'])
    expect(publisher.state.kind).toBe('open')
  })

  test('a message that the broker closes the channel for, without saying which, is found alone and is invalid', async () => {
    const here = world()
    // The broker refuses a user-id that is not the connection's own: a fault we never make, so the client makes it.
    const { publisher } = openPublisher(here, {
      connect: async () => {
        const connection = await connect()
        const create = connection.createConfirmChannel.bind(connection)
        connection.createConfirmChannel = async () => {
          const channel = await create()
          const publish = channel.publish.bind(channel)
          channel.publish = (exchange, key, content, options) =>
            publish(exchange, key, content, key === 'known.poison' ? { ...options, userId: 'somebody' } : options)
          return channel
        }
        return connection
      },
    })
    await publisher.ready(within())
    const poison = message('known.poison')
    const messages = [
      ...Array.from({ length: 20 }, () => message()),
      poison,
      ...Array.from({ length: 20 }, () => message()),
    ]
    const kinds = await sendUntilSettled(publisher, messages)
    expect(kinds).toEqual(messages.map((each) => (each === poison ? 'invalid' : 'confirmed')))
  })

  test('a topic that the user may not publish counts against its own messages only', async () => {
    const here = world()
    const setUp = openPublisher(here)
    await setUp.publisher.ready(within())
    const user = uniqueName('user')
    await node.ctl('add_user', user, 'secret')
    await node.ctl('set_permissions', user, '.*', '.*', '.*')
    await node.ctl('set_topic_permissions', user, here.exchange, '^known\\.allowed$', '.*')
    const url = new URL(node.url)
    url.username = user
    url.password = 'secret'
    const { publisher } = openPublisher({ ...here, topology: [] }, { connect: () => amqp.connect(url.href) })
    await publisher.ready(within())
    const messages = ['known.allowed', 'known.forbidden', 'known.allowed'].map((topic) => message(topic))
    expect(await sendUntilSettled(publisher, messages)).toEqual(['confirmed', 'refused', 'confirmed'])
  })

  test('values that AMQP cannot carry are invalid, and the channel lives on', async () => {
    const here = world()
    const { publisher, states } = openPublisher(here)
    await publisher.ready(within())
    const bad: OutgoingMessage[] = [
      message(`known.${'x'.repeat(260)}`),
      { ...message(), id: 'ä'.repeat(200) },
      { ...message(), contentType: 'y'.repeat(256) },
      { ...message(), headers: { large: 'z'.repeat(70_000) } },
      { ...message(), headers: { ['n'.repeat(300)]: '' } },
      { ...message(), headers: { CC: 'kkkk' } },
    ]
    const sent = send(publisher, [...bad, message()])
    await sent.done
    expect(sent.kinds()).toEqual([...bad.map(() => 'invalid'), 'confirmed'])
    expect(states.map(({ kind }) => kind)).toEqual(['open'])
    for (const result of sent.results) {
      if (result?.kind === 'invalid') expect(result.reason).not.toMatch(/xxx|äää|yyy|zzz|nnn|kkk/)
    }
  })

  test('the largest headers that are let through arrive', async () => {
    const here = world()
    const { publisher } = openPublisher(here)
    await publisher.ready(within())
    const sent = send(publisher, [{ ...message(), headers: { large: 'z'.repeat(59_900) } }])
    await sent.done
    expect(sent.kinds()).toEqual(['confirmed'])
  })

  test('SC32: in one window some are confirmed, some returned, some refused, and the connection drops: none is taken for another', async () => {
    const here = world({ lengthMax: 1 })
    const { publisher } = openPublisher(here)
    await publisher.ready(within())
    // Fill the queue until it refuses.
    await eventually('the queue is full', async () => {
      const probe = send(publisher, [message()])
      await probe.done
      return probe.kinds()[0] === 'refused'
    })
    const messages = Array.from({ length: 60 }, (_, index) => message(index % 2 === 0 ? 'known.topic' : 'unknown'))
    const sent = send(publisher, messages)
    await sent.done
    for (const [index, kind] of sent.kinds().entries()) expect(kind).toBe(index % 2 === 0 ? 'refused' : 'returned')
    const cut = send(publisher, messages)
    proxy.cut()
    await cut.done
    for (const [index, kind] of cut.kinds().entries()) {
      expect(['disconnected', index % 2 === 0 ? 'refused' : 'returned']).toContain(kind)
    }
    expect(cut.settledTwice()).toBe(0)
  })
})
