/**
 * Relay outbox sharing: how a relay shares the outbox with listeners. A row leaves the outbox once, so the relay that takes it must
 * serve both the listeners and the broker. A relay that cannot do that takes no lane.
 *
 * @module
 */

import { isOnceError } from '../../shared/errors.ts'
import type { Engine } from '../operation/engine.ts'
import type { Routing } from '../relay/relay.ts'
import { FanOut, type FanOutHost } from './fan-out.ts'
import { conflictOf, readSubscriptions, type Subscriptions } from './subscriptions.ts'

/** For the relay of `once.listen`. */
export function listenerRouting<Tx>(host: FanOutHost<Tx>): Routing {
  return {
    engine: host.engine,
    check: async () => {},
    async publisherFor(publisher, timeoutMs) {
      const { stored } = await readSubscriptions(host.engine)
      const conflict = conflictOf(stored, host.hasBroker)
      if (conflict === undefined) return new FanOut(host, publisher, timeoutMs)
      host.engine.reporter.report('relay-conflict', conflict)
      return undefined
    },
  }
}

/** For `once.relay`. Without listeners it publishes directly, at the cost of one read for each lane that it takes. */
export function relayRouting<Tx>(engine: Engine<Tx>): Routing {
  const withListeners = listenerRouting({ engine, hasBroker: true, retired: [], brokerTopics: [], wake: () => {} })
  return {
    engine,
    async check() {
      const conflict = conflictOf(await subscriptionsIfAllowed(engine), true)
      if (conflict !== undefined) throw new TypeError(`relay.start: ${conflict}`)
    },
    async publisherFor(publisher, timeoutMs) {
      if ((await subscriptionsIfAllowed(engine)) === undefined) return publisher
      return await withListeners.publisherFor(publisher, timeoutMs)
    },
  }
}

/** A relay whose role only has rights on the tables of the outbox must keep working. */
async function subscriptionsIfAllowed<Tx>(engine: Engine<Tx>): Promise<Subscriptions | undefined> {
  // Such a store can have no listeners.
  if (engine.parts.missing.includes('progress')) return undefined
  try {
    return (await readSubscriptions(engine)).stored
  } catch (error) {
    if (!isOnceError(error, 'SCHEMA_MISSING')) throw error
    const message = 'The relay may not read the table progress, so listeners would miss its messages. Grant it SELECT'
    engine.reporter.report('relay-conflict', message)
    return undefined
  }
}
