/**
 * Sends the messages of any broker as CloudEvents 1.0. Id, topic and ordering key stay, so the adapter routes them as before.
 *
 * @module
 */

import { isUtf8 } from 'node:buffer'
import { CLOUD_EVENT_PREFIXES, isJsonType } from '../../contracts/broker/cloud-events.ts'
import type { Broker, OutgoingMessage } from '../../contracts/broker/contract.ts'
import { AS_GIVEN, choice, OptionTable } from '../../shared/option-table.ts'
import { describe } from '../../shared/options.ts'

export interface CloudEventsOptions {
  /** The `source` of every event: a URI reference, such as `/shop` or `urn:acme:shop`. */
  readonly source: string
  /** `binary` (default): the attributes are headers, and the body stays. `structured`: the body is the whole event, as JSON. */
  readonly mode?: 'binary' | 'structured' | undefined
  /** Of the headers in binary mode. Default: `ce_` for Kafka, `cloudEvents_` for RabbitMQ and Service Bus, else `ce-`. */
  readonly prefix?: 'ce-' | 'ce_' | 'cloudEvents:' | 'cloudEvents_' | undefined
}

export const CLOUD_EVENTS_OPTIONS: OptionTable<CloudEventsOptions, 'prefix'> = /* @__PURE__ */ new OptionTable(() => ({
  source: AS_GIVEN,
  mode: choice(['binary', 'structured'], 'binary'),
  prefix: choice(CLOUD_EVENT_PREFIXES, undefined),
}))

const PREFIXES: ReadonlyMap<string, string> = new Map([
  ['kafka', 'ce_'],
  ['rabbitmq', 'cloudEvents_'],
  ['service-bus', 'cloudEvents_'],
])
const URI_REFERENCE = /^[\w.~:/?#[\]@!$&'()*+,;=%-]+$/
const ATTRIBUTE = /^(?:cloudEvents[:_]|ce[-_])([a-z0-9]+)$/
/** These describe the body, so a header must not set them. */
const OF_THE_BODY: ReadonlySet<string> = new Set(['data', 'datacontenttype'])
const STRUCTURED = 'application/cloudevents+json; charset=utf-8'

/**
 * Wraps a broker, so that it sends CloudEvents. The topic is their `type`, and the ordering key their `partitionkey`. A header
 * such as `ce-subject` becomes an attribute. A message that is a CloudEvent already is sent unchanged.
 *
 * @remarks
 * Prefer `mode: 'structured'` on SQS and SNS, which take only ten attributes. The replies of consumers are sent
 * unchanged.
 *
 * Each event repeats its id in the extension attribute `eoid`. By that attribute, the package's consumers treat it like
 * the plain message, with the same id and `body` and an empty `source`. So you can switch the format while messages are
 * being resent, and duplicates are still recognised. In structured mode, `message.bytes` is the whole event.
 *
 * A handler must not copy an event's attributes to a new message, which would get the old id and look like a duplicate.
 * `outbox.add` therefore refuses the header of `eoid`.
 *
 * @throws {TypeError} naming the option.
 */
export function asCloudEvents(broker: Broker, options: CloudEventsOptions): Broker {
  if (typeof broker?.openPublisher !== 'function') {
    throw new TypeError(`asCloudEvents takes a broker, got ${describe(broker)}`)
  }
  const { source, mode, prefix } = CLOUD_EVENTS_OPTIONS.read('asCloudEvents', options, 'asCloudEvents: ')
  if (typeof source !== 'string' || !URI_REFERENCE.test(source)) {
    throw new TypeError(`asCloudEvents: source takes a URI reference, such as /shop, got ${describe(source)}`)
  }
  if (mode === 'structured' && prefix !== undefined) throw new TypeError("asCloudEvents: prefix needs mode 'binary'")
  const headerPrefix = mode === 'structured' ? undefined : (prefix ?? PREFIXES.get(broker.name) ?? 'ce-')
  return {
    name: broker.name,
    destinations: broker.destinations,
    nameFor: (topic) => broker.nameFor?.(topic) ?? broker.name,
    burstMax: broker.burstMax,
    refusesAtMostOnce: (message) => broker.refusesAtMostOnce?.(message) ?? false,
    advise: (reason) => broker.advise?.(reason),
    ...(broker.openDeadLetters && { openDeadLetters: broker.openDeadLetters.bind(broker) }),
    openPublisher(publisherOptions) {
      const publisher = broker.openPublisher(publisherOptions)
      return {
        get state() {
          return publisher.state
        },
        publish: (message, settled) => publisher.publish(eventOf(message, source, headerPrefix), settled),
        ready: (signal) => publisher.ready(signal),
        close: () => publisher.close(),
      }
    },
  }
}

/** @param prefix - Undefined for the structured mode. */
function eventOf(message: OutgoingMessage, source: string, prefix: string | undefined): OutgoingMessage {
  const headers: Record<string, string> = {}
  const given: Record<string, string> = {}
  for (const [name, value] of Object.entries(message.headers)) {
    const attribute = ATTRIBUTE.exec(name)?.[1]
    if (attribute === undefined) headers[name] = value
    else if (!OF_THE_BODY.has(attribute)) given[attribute] = value
  }
  // Consumers know it by its own id and source.
  if (given['id'] !== undefined || /^application\/cloudevents/i.test(message.contentType)) return message
  const { id, topic, orderingKey, contentType } = message
  const attributes = {
    time: new Date(message.createdAtMs).toJSON() ?? undefined,
    ...given,
    specversion: '1.0',
    id,
    source,
    type: topic,
    partitionkey: orderingKey ?? given['partitionkey'],
    // With it, our consumers give the event the mark of the plain message.
    eoid: id,
  }
  if (prefix === undefined) {
    const head = JSON.stringify({ ...attributes, datacontenttype: contentType }).slice(0, -1)
    return { ...message, headers, contentType: STRUCTURED, payload: `${head},${dataMember(message)}}` }
  }
  for (const [name, value] of Object.entries(attributes)) if (value !== undefined) headers[prefix + name] = value
  return { ...message, headers }
}

/** A consumer gets the bytes of the payload back from each of the three forms. */
function dataMember({ payload, contentType }: OutgoingMessage): string {
  const bytes = Buffer.from(payload)
  const isJson = isJsonType(contentType)
  const text = (isJson || typeof payload === 'string') && isUtf8(bytes) ? bytes.toString() : undefined
  if (text !== undefined && !isJson) return `"data":${JSON.stringify(text)}`
  return text !== undefined && isBareJson(text) ? `"data":${text}` : `"data_base64":"${bytes.toString('base64')}"`
}

function isBareJson(text: string): boolean {
  try {
    JSON.parse(text)
    return text === text.trim()
  } catch {
    return false
  }
}
