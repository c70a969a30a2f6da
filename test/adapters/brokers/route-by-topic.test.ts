/** One relay and two brokers, of which one may be down. */
import { describe, expect, onTestFinished, test } from 'vitest'
import { asCloudEvents, routeByTopic } from '../../../src/adapters/brokers/index.ts'
import type { Broker, ConnectionState, PublishResult } from '../../../src/contracts/broker/contract.ts'
import { createOnce, type RelayEvent } from '../../../src/index.ts'
import { type BrokerHarness, brokerConformance } from '../../../tools/conformance/broker/index.ts'
import { message } from '../../../tools/conformance/broker/scene.ts'
import { type MemoryBroker, memoryBroker } from '../../../tools/memory/broker/index.ts'
import { memory } from '../../../tools/memory/store/index.ts'
import { eventually } from '../../support/eventually.ts'
import { memoryHarness } from '../../support/harnesses/memory-broker.ts'
import { runConformance } from '../../tools/conformance/run.ts'

/** Two connections to one broker, so that the faults of the harness hit both. */
const routed: BrokerHarness = {
  lacks: () => undefined,
  async open() {
    const setup = await memoryHarness.open()
    const second: Broker = { name: 'second', openPublisher: (options) => setup.broker.openPublisher(options) }
    return { ...setup, broker: routeByTopic({ canary: setup.broker }, second) }
  },
}
describe.concurrent('conformance', () => runConformance(brokerConformance, { routeByTopic: routed }, []))

const named = (name: string, broker: MemoryBroker, members: Partial<Broker> = {}): Broker => ({
  name,
  openPublisher: (options) => broker.openPublisher(options),
  ...members,
})

function twoBrokers() {
  const [old, next] = [memoryBroker(), memoryBroker()]
  for (const broker of [old, next]) broker.queue('all', { topics: ['#'] })
  return { old, next, broker: routeByTopic({ canary: named('next', next) }, named('old', old)) }
}

async function received(broker: MemoryBroker): Promise<string[]> {
  const bodies: string[] = []
  const onDelivery = ({ body }: { body: Uint8Array }) => void bodies.push(JSON.parse(String(body)))
  const subscription = await broker.source('all').subscribe({ prefetch: 100, onDelivery }, AbortSignal.timeout(60_000))
  onTestFinished(() => subscription.close())
  return bodies
}

test('I8: while one broker is down the other goes on, except for keys that wait, and no message is lost', async () => {
  const { old, next, broker } = twoBrokers()
  const [atOld, atNext] = [await received(old), await received(next)]
  const once = createOnce({ store: memory() })
  const events: RelayEvent[] = []
  const backoff = { minMs: 5, maxMs: 20 }
  const relay = once.relay({
    broker,
    backoff,
    pollMs: 10,
    publishTimeoutMs: 1_000,
    strictOrder: true,
    onEvent: (one) => events.push(one),
  })
  onTestFinished(() => relay.stop())
  await once.transaction({ scope: 'shop', key: 'k', payload: null }, async ({ outbox }) => {
    for (const payload of ['canary a 1', 'usual a 2', 'usual b 1', 'canary c 1', 'canary c 2', 'usual b 2']) {
      const [topic = '', orderingKey] = payload.split(' ')
      await outbox.add({ topic, orderingKey, payload: [payload] })
    }
  })
  next.outage('no route')
  await relay.start()
  const parked = () => events.filter((one) => one.event === 'waiting' && one.cause === 'next: no route')
  await eventually('the others are sent, and it has tried again', () => atOld.length === 2 && parked().length > 4)
  expect(atOld.flat()).toEqual(['usual b 1', 'usual b 2'])
  next.recover()
  await eventually('all have arrived', () => atOld.length === 3 && atNext.length === 3)
  expect(atNext.flat().filter((one) => one.includes(' c '))).toEqual(['canary c 1', 'canary c 2'])
})

test('the state is open with a warning while one broker is, and an outage of all parks nothing', async () => {
  const { old, next, broker } = twoBrokers()
  const states: ConnectionState[] = []
  const publisher = broker.openPublisher({ publishTimeoutMs: 60_000, onState: (state) => states.push(state) })
  const message = { id: 'm', orderingKey: null, payload: '1', contentType: 'text/plain', headers: {}, createdAtMs: 0 }
  const publish = (atMostOnce = false) =>
    new Promise<PublishResult>((resolve) => publisher.publish({ ...message, topic: 'canary', atMostOnce }, resolve))
  next.outage('no route')
  expect([(await publish()).kind, (await publish(true)).kind]).toEqual(['refused', 'disconnected'])
  old.block('alarm')
  expect(await publish()).toEqual({ kind: 'disconnected', reason: 'next: no route' })
  const ready = publisher.ready(AbortSignal.timeout(60_000))
  next.recover()
  await ready
  old.recover()
  expect(states).toEqual([
    { kind: 'open', warning: expect.stringContaining('next: no route') },
    { kind: 'closed', reason: 'old: alarm; next: no route' },
    { kind: 'open', warning: expect.stringContaining('old: alarm') },
    { kind: 'open' },
  ])
  await publisher.close()
})

test('at the start it waits for the first answer of each broker, but only for publishTimeoutMs', async () => {
  const { next, broker } = twoBrokers()
  next.outage('not connected yet')
  const publisher = broker.openPublisher({ publishTimeoutMs: 20 })
  onTestFinished(() => publisher.close())
  expect(publisher.state).toEqual({ kind: 'closed', reason: 'next: not connected yet' })
  await eventually('it is open', () => publisher.state.kind === 'open')
})

test('burstMax is the lowest of the brokers, and advice comes from the broker of the reason', () => {
  const same = (burstMax: number) => named('rabbitmq', memoryBroker(), { burstMax, advise: (why) => why + burstMax })
  const broker = routeByTopic({ a: same(8), b: memoryBroker() }, same(20))
  expect([broker.burstMax, broker.advise?.('rabbitmq 2: full'), broker.advise?.('full')]).toEqual([
    8,
    'full8',
    undefined,
  ])
})

test('a pattern, a Map and a missing broker are TypeErrors', () => {
  const broker = memoryBroker()
  expect(() => routeByTopic({ 'order.*': broker }, broker)).toThrow('takes no patterns')
  expect(() => routeByTopic(new Map([['a', broker]]) as never, broker)).toThrow('routes takes an object')
  expect(() => routeByTopic({ a: undefined as never }, broker)).toThrow('takes a broker')
  expect(() => routeByTopic({}, undefined as never)).toThrow('otherwise takes a broker')
})

test('the relay learns through both wrappers which broker refuses a message that is sent at most once', () => {
  const retrying = named('retrying', memoryBroker(), { refusesAtMostOnce: () => true })
  const broker = routeByTopic({ canary: asCloudEvents(retrying, { source: '/shop' }) }, memoryBroker())
  const refuses = (topic: string) => broker.refusesAtMostOnce?.(message(topic, { atMostOnce: true }))
  expect(['canary', 'other'].map(refuses)).toEqual([true, false])
})
