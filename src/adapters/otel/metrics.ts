/**
 * Metrics: counts events in a bounded table, which the SDK reads when it exports. Only durations reach the SDK on a hot path.
 *
 * @module
 */

import type { OnceEvent } from '../../shared/events/event.ts'
import { PACKAGE_VERSION } from '../../shared/process-wide.ts'
import type { Attributes, Histogram, MeterProvider, Observe, OpenTelemetryApi } from './api.ts'
import { errorType, isMessaging, messagingAttributes, OTHER, ownAttributes, resultOf, SCOPE } from './conventions.ts'

/** Pairs of name and reason for each event. Topics, for one, may be made of users' data. */
export const SERIES_MAX = 200
/** Seconds, as the conventions advise. */
const BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10]

interface Series {
  readonly part: string
  readonly attributes: Attributes
  readonly name: string
  readonly error: string | undefined
  /** Only for messages: those of the last event's broker. Several series may share them. */
  messages: Messages | undefined
  count: number
}

interface Messages {
  readonly broker: string | undefined
  readonly part: string
  readonly attributes: Attributes
  count: number
}

interface Instruments {
  readonly provider: MeterProvider
  readonly own: Histogram
  readonly relay: Histogram
  readonly consumer: Histogram
  remove(): void
}

export class OtelMetrics {
  readonly #api: OpenTelemetryApi
  /** By event, and then by name and reason. */
  readonly #series: Map<string, Map<string, Series>> = new Map()
  readonly #messages: Map<string, Messages> = new Map()
  #instruments: Instruments | undefined

  constructor(api: OpenTelemetryApi) {
    this.#api = api
  }

  record(event: OnceEvent): void {
    const series = this.#seriesOf(event)
    const instruments = this.#current()
    series.count += event.count ?? 1
    if (series.part === 'relay') return
    const messages = this.#messagesOf(series, event)
    if (messages !== undefined && isDelivery(event)) messages.count += 1
    if (event.durationMs === undefined) return
    if (messages === undefined) instruments.own.record(event.durationMs / 1000, series.attributes)
    else instruments.consumer.record(event.durationMs / 1000, messages.attributes)
  }

  recordSend(event: OnceEvent): void {
    const messages = this.#messagesOf(this.#seriesOf(event), event)
    if (messages === undefined) return
    messages.count += 1
    this.#current().relay.record((event.durationMs ?? 0) / 1000, messages.attributes)
  }

  stop(): void {
    this.#instruments?.remove()
  }

  /** The API has no proxy for meters, so instruments that were made before the SDK's start would stay silent. */
  #current(): Instruments {
    const provider = this.#api.metrics.getMeterProvider()
    if (this.#instruments?.provider === provider) return this.#instruments
    this.stop()
    this.#instruments = this.#instrumentsOf(provider)
    return this.#instruments
  }

  #seriesOf(event: OnceEvent): Series {
    let table = this.#series.get(event.event)
    if (table === undefined) {
      table = new Map()
      this.#series.set(event.event, table)
    }
    const key = event.reason === undefined ? event.name : `${event.name}\n${event.reason}`
    const known = table.get(key) ?? (table.size > SERIES_MAX ? table.get(OTHER) : undefined)
    if (known !== undefined) return known
    const isFull = table.size >= SERIES_MAX
    const series = this.#newSeries(isFull ? { ...event, name: OTHER, reason: undefined } : event)
    table.set(isFull ? OTHER : key, series)
    return series
  }

  #newSeries(event: OnceEvent): Series {
    const { name, reason } = event
    const result = resultOf(event)
    const part = event.event.slice(0, -result.length - 1)
    const error = errorType(part, result, reason)
    const failure = error !== undefined && { 'error.type': error }
    const because = reason !== undefined && { 'effectively_once.reason': reason }
    const attributes = { ...ownAttributes(part, name), 'effectively_once.result': result, ...because, ...failure }
    return { part, attributes, name, error, messages: undefined, count: 0 }
  }

  #messagesOf(series: Series, { broker }: OnceEvent): Messages | undefined {
    const { part, name, error, messages } = series
    if (!isMessaging(part) || (messages !== undefined && messages.broker === broker)) return messages
    const key = `${part}\n${name}\n${error}\n${broker}`
    const attributes = {
      ...messagingAttributes(part, name, broker),
      ...(error !== undefined && { 'error.type': error }),
    }
    series.messages = this.#messages.get(key) ?? { part, broker, attributes, count: 0 }
    this.#messages.set(key, series.messages)
    return series.messages
  }

  #instrumentsOf(provider: MeterProvider): Instruments {
    const meter = provider.getMeter(SCOPE, PACKAGE_VERSION)
    const histogram = (name: string, description: string) =>
      meter.createHistogram(name, { description, unit: 's', advice: { explicitBucketBoundaries: BUCKETS } })
    const counter = (
      name: string,
      unit: string,
      description: string,
      rows: () => Pick<Series, 'attributes' | 'count'>[],
    ) => {
      const instrument = meter.createObservableCounter(name, { description, unit })
      const observe: Observe = (result) => {
        for (const { count, attributes } of rows()) if (count > 0) result.observe(count, attributes)
      }
      instrument.addCallback(observe)
      return () => instrument.removeCallback(observe)
    }
    const messagesOf = (part: string) => () => [...this.#messages.values()].filter((one) => one.part === part)
    const events = () => [...this.#series.values()].flatMap((table) => [...table.values()])
    const removals = [
      counter('effectively_once.events', '{event}', 'Events by part, name and result.', events),
      counter('messaging.client.sent.messages', '{message}', 'Messages sent to the broker.', messagesOf('relay')),
      counter('messaging.client.consumed.messages', '{message}', 'Messages delivered.', messagesOf('consumer')),
    ]
    return {
      provider,
      own: histogram('effectively_once.duration', 'Duration of requests, transactions, jobs, steps and effects.'),
      relay: histogram('messaging.client.operation.duration', 'Duration from sending a message to its confirmation.'),
      consumer: histogram('messaging.process.duration', 'Duration of processing a message or a batch.'),
      remove() {
        for (const remove of removals) remove()
      },
    }
  }
}

/** The messages of a split batch get events of their own, and a mismatch is counted before its quarantine. */
function isDelivery({ event, reason }: OnceEvent): boolean {
  return event !== 'consumer.split' && !(event === 'consumer.quarantined' && reason === 'mismatch')
}
