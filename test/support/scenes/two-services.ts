/** The claims about two services on one outbox, for each store that has relays. */
import { expect, onTestFinished } from 'vitest'
import { routeByTopic } from '../../../src/adapters/brokers/index.ts'
import type { Broker, Relay, RelayOptions } from '../../../src/index.ts'
import { type MemoryBroker, memoryBroker } from '../../../tools/memory/broker/index.ts'

/** Each call stands for another process on the same database. */
export type Another = () => { relay(options: RelayOptions): Relay }

export const brokerTo = (name: string): MemoryBroker => Object.assign(memoryBroker(), { destinations: [name] })

export function relayOf(another: Another, broker: Broker, leaseMs = 3_000): Relay {
  const relay = another().relay({ broker, leaseMs, pollMs: 200, onEvent() {} })
  onTestFinished(() => relay.stop())
  return relay
}

export const RELAY_CLAIMS: [string, (another: Another) => Promise<void>][] = [
  [
    'a relay without a lane keeps another service out, until it stops',
    async (another) => {
      const broker = brokerTo('shop')
      broker.outage()
      const shop = relayOf(another, broker)
      await shop.start()
      const billing = relayOf(another, brokerTo('billing'))
      await expect(billing.start()).rejects.toThrow(/to shop, and this one elsewhere.*own schema.*routeByTopic/)
      expect((await shop.health()).lanes).toEqual([])
      await shop.stop()
      await billing.start()
    },
  ],
  [
    'of relays of two services that start at once, exactly one runs',
    async (another) => {
      const starts = ['shop', 'billing'].map((name) => relayOf(another, brokerTo(name)).start())
      expect((await Promise.allSettled(starts)).map(({ status }) => status).sort()).toEqual(['fulfilled', 'rejected'])
    },
  ],
  [
    'replicas, a broker that names no destination and a move by routeByTopic all start',
    async (another) => {
      const old = [relayOf(another, brokerTo('old')), relayOf(another, brokerTo('old'))]
      await Promise.all(old.map((relay) => relay.start()))
      await relayOf(another, memoryBroker()).start()
      await relayOf(another, routeByTopic({ moved: brokerTo('new') }, brokerTo('old'))).start()
      await Promise.all(old.map((relay) => relay.stop()))
      await relayOf(another, brokerTo('new')).start()
    },
  ],
]
