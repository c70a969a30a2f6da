/**
 * Start and stop: starts, drains and stops one relay and the listeners of this process.
 *
 * Reading order: ./subscriptions.ts (topics by listener), ./fan-out.ts (from the outbox to the inbox), ./listener.ts (from
 * the inbox to the handler), ./relay-outbox-sharing.ts (together with a broker).
 *
 * @module
 */

import { detached } from '../../shared/detach-async-context.ts'
import { STOPS_AT_DISPOSAL, type WithoutDisposal } from '../../shared/disposal.ts'
import { refuseBound, waitOptions } from '../../shared/drain-and-stop-options.ts'
import { after } from '../../shared/fake-timer-safe-waits.ts'
import { integerOption, shown } from '../../shared/options.ts'
import type { PartFacts } from '../../shared/running-parts.ts'
import { pause } from '../../shared/waiting.ts'
import type { WorkerWakeups } from '../job/start/worker-wakeups.ts'
import type { DrainOptions } from '../job/worker/options.ts'
import type { Engine } from '../operation/engine.ts'
import { refuseWithDebezium } from '../outbox/options.ts'
import { relaySettings } from '../relay/options.ts'
import { RunningRelay } from '../relay/relay.ts'
import type { FanOutHost } from './fan-out.ts'
import { checkTopics, createListener, type ListenerHost, type ListenerParts } from './listener.ts'
import { NO_BROKER } from './null-broker.ts'
import type { Listeners, ListenersHealth, ListenOptions, LiveListener } from './options.ts'
import { LISTEN_OPTIONS } from './options.ts'
import { listenerRouting } from './relay-outbox-sharing.ts'
import { consumerOf, readSubscriptions, subscribe } from './subscriptions.ts'
import { ABSENT_MS, LISTENERS, LISTENERS_AND_BROKER, reportAbsent } from './warnings.ts'

const DRAIN_TIMEOUT = { min: 0, max: 86_400_000, default: 60_000 }
/** Less than a plain relay reads ahead, because this process also holds each payload in its fan-out and its listeners. */
const RELAY_BYTES_MAX = 4_194_304

export async function listen<Tx>(
  engine: Engine<Tx>,
  wakeups: WorkerWakeups,
  listeners: Readonly<Record<string, LiveListener<Tx>>>,
  options: ListenOptions = {},
): Promise<Listeners> {
  refuseWithDebezium(engine.outboxLimits, 'once.listen')
  const isRecord = typeof listeners === 'object' && listeners !== null && !Array.isArray(listeners)
  if (!isRecord || Object.keys(listeners).length === 0) {
    throw new TypeError('once.listen takes at least one listener by name, such as { mail: { topics, handle } }')
  }
  const running = new RunningListeners(engine, wakeups, listeners, options)
  const hasBroker = options.broker === undefined ? undefined : options.broker !== null
  const part = {
    start: () => running.start(hasBroker, options.brokerTopics),
    stop: (...given: never[]) => running.stop(...given),
    drain: (bound?: DrainOptions | AbortSignal) => detached(() => running.drain(bound)),
    relay: running.relay,
  }
  const { start, stop } = engine.registry.follow(part, running.facts)
  await start()
  return { drain: part.drain, stop, health: () => running.health(), ...STOPS_AT_DISPOSAL }
}

class RunningListeners<Tx> implements WithoutDisposal<Listeners> {
  readonly facts: PartFacts
  readonly relay: RunningRelay
  readonly #engine: Engine<Tx>
  readonly #listeners: readonly ListenerParts<Tx>[]
  readonly #stopping = new AbortController()
  #watching: Promise<void> | undefined
  /** Handlers and jobs that have ended. */
  #worked = 0

  constructor(
    engine: Engine<Tx>,
    wakeups: WorkerWakeups,
    listeners: Readonly<Record<string, LiveListener<Tx>>>,
    options: ListenOptions,
  ) {
    const { stopTimeoutMs, onError } = LISTEN_OPTIONS.read('once.listen', options, 'once.listen: ')
    const host: ListenerHost<Tx> = {
      engine,
      wakeups,
      stopTimeoutMs,
      onError,
      worked: () => {
        this.#worked += 1
      },
    }
    this.#engine = engine
    this.#listeners = Object.entries(listeners).map(([name, listener]) => createListener(host, name, listener))
    const consumers = new Map(this.#listeners.map(({ name, consumer }) => [consumerOf(name), consumer]))
    const retired = this.#listeners.flatMap((listener) => listener.retired)
    this.relay = relayFor({ engine, retired, wake: (name) => consumers.get(name)?.wake() }, options)
    this.facts = {
      kind: 'listeners',
      name: Object.keys(listeners).join(),
      stopTimeoutMs,
      ownState: () => this.#ownState(),
      handlers: {
        consumers: [...consumers.keys()],
        kinds: Object.values(listeners).flatMap(({ job }) => job?.name ?? []),
      },
      stopHandlers: () => this.#stopHandlers(),
    }
  }

  async start(hasBroker: boolean | undefined, brokerTopics: readonly string[] | undefined): Promise<void> {
    await this.#engine.store.check()
    try {
      // First, or the other service's events would wait for the listeners of a refused one.
      await this.relay.refuseRivals(this.#stopping.signal)
      await checkOtherRelays(this.#engine, hasBroker)
      this.#stopping.signal.throwIfAborted()
      await subscribe(this.#engine, this.#listeners, hasBroker, brokerTopics)
      for (const { consumer, worker } of this.#listeners) await Promise.all([consumer.start(), worker?.start()])
      // Unlike the other parts, a relay would start after its stop.
      this.#stopping.signal.throwIfAborted()
      await this.relay.start()
    } catch (error) {
      await this.stop()
      throw error
    }
    this.#watching = this.#watch()
  }

  async drain(options?: DrainOptions | AbortSignal): Promise<void> {
    const given = waitOptions('listeners.drain', options, ['timeoutMs', 'signal'])
    const timeoutMs = integerOption('timeoutMs', given.timeoutMs, DRAIN_TIMEOUT)
    const late = new AbortController()
    const expire = () => late.abort(new Error(`The listeners still had work after ${timeoutMs} ms (timeoutMs)`))
    const cancel = after(timeoutMs, expire)
    const signal = AbortSignal.any([late.signal, this.#stopping.signal, given.signal ?? late.signal])
    try {
      for (let before = -1; before !== this.#worked;) {
        before = this.#worked
        await this.relay.drain(signal)
        for (const { consumer, worker } of this.#listeners) {
          await consumer.drain({ quietMs: 0, signal })
          await worker?.drain({ timeoutMs: DRAIN_TIMEOUT.max, signal })
        }
      }
    } finally {
      cancel()
    }
  }

  async stop(...given: readonly never[]): Promise<void> {
    refuseBound('listeners.stop', given, 'set stopTimeoutMs of once.listen instead')
    await Promise.all([this.relay.stop(), this.#stopHandlers()])
    await this.#watching
  }

  #stopHandlers(): Promise<unknown> {
    this.#stopping.abort(new Error('The listeners were stopped'))
    const parts = this.#listeners.flatMap(({ consumer, worker }) => (worker ? [consumer, worker] : [consumer]))
    return Promise.all(parts.map((part) => part.stop()))
  }

  #ownState(): string {
    const waits = ({ consumer, worker }: ListenerParts<Tx>) =>
      consumer.health().state === 'paused' || worker?.health().state === 'storeUnavailable'
    return this.#listeners.some(waits) ? 'storeUnavailable' : this.relay.state().state
  }

  async health(): Promise<ListenersHealth> {
    const listeners = this.#listeners.map(
      ({ name, consumer, worker }) => [name, { ...consumer.health(), worker: worker?.health() }] as const,
    )
    return { relay: await this.relay.health(), listeners: Object.fromEntries(listeners) }
  }

  async #watch(): Promise<void> {
    const { signal } = this.#stopping
    const names = this.#listeners.map(({ name }) => name)
    while (!signal.aborted) {
      // The relay reports a database that is not available.
      await reportAbsent(this.#engine, names).catch(() => {})
      await pause(ABSENT_MS, signal)
    }
  }
}

function relayFor<Tx>(host: Omit<FanOutHost<Tx>, 'hasBroker' | 'brokerTopics'>, options: ListenOptions): RunningRelay {
  const { engine } = host
  const { relay = {}, brokerTopics = [] } = options
  if (typeof relay !== 'object' || relay === null) {
    throw new TypeError(`once.listen: relay takes an object of options, got ${shown(relay)}`)
  }
  if ('broker' in relay) throw new TypeError('once.listen: give the broker as { broker }, not inside relay')
  const broker = options.broker ?? NO_BROKER
  const settings = relaySettings({
    ...relay,
    bytesMax: relay.bytesMax ?? RELAY_BYTES_MAX,
    // Only a broker can refuse one message and take the next. The fan-out keeps the order itself.
    strictOrder: relay.strictOrder ?? broker !== NO_BROKER,
    broker,
    store: engine.store.outbox,
  })
  const hasBroker = broker !== NO_BROKER
  if (hasBroker && options.brokerTopics === undefined) {
    throw new TypeError(
      'once.listen: broker needs brokerTopics, the topics that queues must get, or []. ' +
        'An event of any other topic is done once a listener has it, even if its queue is not bound yet',
    )
  }
  checkTopics('once.listen: brokerTopics', brokerTopics)
  if (brokerTopics.length > 0 && !hasBroker) throw new TypeError('once.listen: brokerTopics needs the option broker')
  const routing = listenerRouting({ ...host, hasBroker, brokerTopics })
  return new RunningRelay(settings, engine.reporter, routing, hasBroker ? LISTENERS_AND_BROKER : LISTENERS)
}

/** A relay that took its lane before the first subscription only publishes to its broker. */
async function checkOtherRelays<Tx>(engine: Engine<Tx>, hasBroker: boolean | undefined): Promise<void> {
  // The lanes are read first: another process with listeners subscribes before it takes one.
  const isOwned = (await engine.store.outbox.lanes()).some(({ owner }) => owner !== null)
  if (!isOwned || (await readSubscriptions(engine)).stored !== undefined) return
  const cause = 'A relay already publishes this outbox to a broker'
  if (hasBroker === undefined) {
    throw new TypeError(
      `once.listen: ${cause}. Give that broker to once.listen(listeners, { broker }) in place of once.relay`,
    )
  }
  engine.reporter.report('relay-conflict', `${cause}. Listeners miss its messages until you stop or restart it`)
}
