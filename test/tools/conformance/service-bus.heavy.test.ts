import { describe } from 'vitest'
import { type BrokerTraits, brokerCases } from '../../../tools/conformance/broker/index.ts'
import { isRealNamespace } from '../../support/azure/namespace.ts'
import { serviceBusHarness } from '../../support/harnesses/service-bus.ts'
import { runConformance, withLeftOut } from './run.ts'

/** Only the cases about locks wait for it. A process that stands still for two thirds of it loses its locks. */
const SHORT_LOCK_MS = 15_000

describe.concurrent('with the real client', () => {
  for (const sessions of [false, true]) {
    const traits: BrokerTraits = {
      returns: false,
      order: sessions ? 'key' : 'none',
      shares: !sessions,
      // An idle sender of the client does not report a lost connection.
      reportsDisconnects: false,
      countsDeliveries: true,
      atMostOnce: 'sends',
      rejects: true,
      // The service counts locked messages as active, so `ready` is not what the suite expects.
      depth: ['deadLetters'],
      // Without sessions, more than the client's circular buffer of 2_048 holds. A session gives 32 at a time.
      messagesMax: sessions ? 200 : 2_500,
      // Below the client's own time limit, which would end a stall.
      timeoutMs: 50_000,
    }
    const name = `broker contract on Service Bus ${sessions ? 'with' : 'without'} sessions`
    const plain = brokerCases(traits)
    const ofLocks = brokerCases({ ...traits, lockMs: SHORT_LOCK_MS, losesLocks: !isRealNamespace }).filter((one) =>
      plain.every((other) => other.name !== one.name),
    )
    const others = withLeftOut([...plain, ...ofLocks]).filter((one) => !ofLocks.includes(one))
    const lists = [sessions ? 'service-bus-sessions' : 'service-bus', ...(isRealNamespace ? ['service-bus-azure'] : [])]
    runConformance(others, { [name]: serviceBusHarness(sessions, 60_000) }, lists)
    runConformance(ofLocks, { [`${name}, short locks`]: serviceBusHarness(sessions, SHORT_LOCK_MS) }, lists)
  }
})
