/**
 * A broker that sends each topic to one of several brokers.
 *
 * A relay pauses all topics after a result `disconnected`. So while another broker is open, that result becomes `refused`, which
 * parks only the message and its ordering key.
 *
 * @module
 */

import { ConditionWaiters } from '../../contracts/broker/condition-waiters.ts'
import type {
  Broker,
  ConnectionState,
  OutgoingMessage,
  Publisher,
  PublisherOptions,
  PublishResult,
} from '../../contracts/broker/contract.ts'
import { describe, shown } from '../../shared/options.ts'

interface Target {
  readonly broker: Broker
  /** Starts each reason of this broker. */
  readonly label: string
}

const PATTERN = /(^|\.)(\*+|#)(\.|$)/

/**
 * Returns a broker that sends the topics in `routes` to their brokers, and all others to `otherwise`. While one broker is down,
 * its messages are parked, and the other brokers go on.
 *
 * @remarks
 * - Messages for a broker that is down are parked as `publish-refused`, and retried with the relay's `backoff`. By
 *   default they can wait up to five minutes after the broker is back. At-most-once messages for that broker are
 *   dropped. If all brokers are down, the relay pauses and parks nothing.
 * - An ordering key has no order between two brokers. A parked message still holds up the later messages of its key on
 *   both.
 * - `relay.health()` reports `running` while at least one broker is connected. The warning `broker-setup` names the
 *   others.
 * - At its start, the relay waits up to `publishTimeoutMs` for all brokers to connect.
 * - The lowest `burstMax` among the brokers applies to every topic.
 * - To send CloudEvents, wrap each broker in `asCloudEvents` before you pass it here.
 *
 * @param routes - Brokers by the full name of a topic. Topics with the same object share a connection.
 * @throws {TypeError} A value is not a broker, or a topic is a pattern.
 */
export function routeByTopic(routes: Readonly<Record<string, Broker>>, otherwise: Broker): Broker {
  if (typeof routes !== 'object' || routes === null || Symbol.iterator in routes) {
    throw new TypeError(`routeByTopic: routes takes an object of brokers by topic, got ${describe(routes)}`)
  }
  const byTopic = new Map(Object.entries(routes))
  checkBroker('otherwise', otherwise)
  for (const [topic, broker] of byTopic) {
    checkBroker(`routes[${shown(topic)}]`, broker)
    if (PATTERN.test(topic)) throw new TypeError(`routeByTopic: routes takes no patterns, got ${shown(topic)}`)
  }
  const brokers = [...new Set([otherwise, ...byTopic.values()])]
  const targets = brokers.map((broker, index): Target => {
    const hasNamesake = brokers.some((other) => other !== broker && other.name === broker.name)
    return { broker, label: hasNamesake ? `${broker.name} ${index + 1}: ` : `${broker.name}: ` }
  })
  const bursts = brokers.flatMap(({ burstMax }) => burstMax ?? [])
  const named = brokers.map(({ destinations }) => destinations ?? [])
  const brokerOf = (topic: string) => byTopic.get(topic) ?? otherwise
  // The name of a queue does not say which of two such brokers has it.
  const [keeper, another] = brokers.filter((broker) => broker.openDeadLetters !== undefined)
  return {
    ...(keeper?.openDeadLetters && !another && { openDeadLetters: keeper.openDeadLetters.bind(keeper) }),
    name: brokers.map(({ name }) => name).join(' and '),
    destinations: named.every(({ length }) => length > 0) ? named.flat() : [],
    nameFor: (topic) => brokerOf(topic).nameFor?.(topic) ?? brokerOf(topic).name,
    burstMax: bursts.length === 0 ? undefined : Math.min(...bursts),
    refusesAtMostOnce: (message) => brokerOf(message.topic).refusesAtMostOnce?.(message) ?? false,
    openPublisher: (options) => new RoutingPublisher(targets, brokerOf, options),
    advise(reason) {
      const target = targets.find(({ label }) => reason.startsWith(label))
      return target?.broker.advise?.(reason.slice(target.label.length))
    },
  }
}

function checkBroker(name: string, broker: Broker): void {
  if (typeof broker?.openPublisher === 'function') return
  throw new TypeError(`routeByTopic: ${name} takes a broker, got ${describe(broker)}`)
}

interface Opened {
  readonly publisher: Publisher
  readonly label: string
}

class RoutingPublisher implements Publisher {
  readonly #opened = new Map<Broker, Opened>()
  readonly #brokerOf: (topic: string) => Broker
  readonly #onState: PublisherOptions['onState']
  readonly #gate = new ConditionWaiters()
  /** Brokers whose first attempt to connect has not ended. Without waiting for them, every start would park messages. */
  readonly #starting = new Set<Broker>()
  readonly #startTimer: NodeJS.Timeout

  #reported: string | undefined
  #isMade = false
  #isClosed = false

  constructor(targets: readonly Target[], brokerOf: (topic: string) => Broker, options: PublisherOptions) {
    const { publishTimeoutMs, onState } = options
    this.#brokerOf = brokerOf
    this.#onState = onState
    try {
      for (const { broker, label } of targets) {
        this.#starting.add(broker)
        const publisher = broker.openPublisher({ publishTimeoutMs, onState: () => this.#changed(broker) })
        if (publisher.state.kind !== 'closed') this.#starting.delete(broker)
        this.#opened.set(broker, { publisher, label })
      }
    } catch (error) {
      void Promise.allSettled([...this.#opened.values()].map(({ publisher }) => publisher.close()))
      throw error
    }
    this.#isMade = true
    this.#startTimer = setTimeout(() => this.#changed(...this.#starting), publishTimeoutMs).unref()
  }

  get state(): ConnectionState {
    const all = [...this.#opened.values()].map(({ publisher, label }) => ({ state: publisher.state, label }))
    const down = all.flatMap(({ state, label }) => (state.kind === 'open' ? [] : label + state.reason))
    if (down.length === all.length || (down.length > 0 && this.#starting.size > 0)) {
      return {
        kind: all.every(({ state }) => state.kind === 'blocked') ? 'blocked' : 'closed',
        reason: down.join('; '),
      }
    }
    const warnings = [
      ...down.map((reason) => `the messages for one broker are parked until it is back (${reason})`),
      ...all.flatMap(({ state, label }) => (state.kind === 'open' && state.warning ? label + state.warning : [])),
    ]
    return warnings.length === 0 ? { kind: 'open' } : { kind: 'open', warning: warnings.join('; ') }
  }

  publish(message: OutgoingMessage, settled: (result: PublishResult) => void): void {
    const target = this.#opened.get(this.#brokerOf(message.topic)) as Opened
    target.publisher.publish(message, (result) => {
      // A withheld message has only waited in the adapter, and its broker works.
      if (result.kind === 'confirmed' || 'isWithheld' in result) return settled(result)
      // A message that is sent at most once pauses no relay, and `refused` would say that it has not arrived.
      const parks = result.kind === 'disconnected' && message.atMostOnce !== true && this.#hasOpenBeside(target)
      settled({ kind: parks ? 'refused' : result.kind, reason: target.label + result.reason })
    })
  }

  ready(signal: AbortSignal): Promise<void> {
    return this.#gate.until(() => {
      if (this.#isClosed) throw new Error('the publisher is closed')
      return this.state.kind === 'open'
    }, signal)
  }

  async close(): Promise<void> {
    this.#isClosed = true
    clearTimeout(this.#startTimer)
    this.#gate.wake()
    const ends = await Promise.allSettled([...this.#opened.values()].map(({ publisher }) => publisher.close()))
    for (const end of ends) if (end.status === 'rejected') throw end.reason
  }

  #hasOpenBeside(target: Opened): boolean {
    const others = [...this.#opened.values()].filter((other) => other !== target)
    return (
      !this.#isClosed && this.state.kind === 'open' && others.some(({ publisher }) => publisher.state.kind === 'open')
    )
  }

  #changed(...brokers: Broker[]): void {
    for (const broker of brokers) this.#starting.delete(broker)
    if (!this.#isMade || brokers.length === 0) return
    const { state } = this
    // A broker that is still connecting has not failed, so its reason is no cause for a warning.
    const isEarly = this.#starting.size > 0 && state.kind !== 'open'
    const text = JSON.stringify(state)
    if (isEarly || text === this.#reported) return
    this.#reported = text
    this.#gate.wake()
    this.#onState?.(state)
  }
}
