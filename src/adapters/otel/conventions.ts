/**
 * Conventions: the names and attributes of our events in OpenTelemetry. Messages follow
 * https://opentelemetry.io/docs/specs/semconv/messaging/, which has the status Development.
 *
 * @module
 */

import type { EventFacts, OnceEvent, Part } from '../../shared/events/event.ts'
import type { Attributes } from './api.ts'

export const SCOPE = 'effectively-once'
/** The conventions' value for one that is left out to bound the series. */
export const OTHER = '_OTHER'

/** Values of `SpanKind`. */
const INTERNAL = 0
const CLIENT = 2
const CONSUMER = 4

/** A refusal of the caller's input is not an error of the service, like a 4xx on a server's span. */
const FAILURES: ReadonlySet<string> = new Set([
  'failed',
  'unresolved',
  'inDoubt',
  'unknown',
  'leaseLost',
  'parked',
  'waiting',
  'quarantined',
  'dropped',
])

/** By the name of a broker, where the conventions have another one. */
const SYSTEMS: ReadonlyMap<string, string> = new Map([
  ['sqs', 'aws_sqs'],
  ['sns', 'aws.sns'],
  ['service-bus', 'servicebus'],
  ['listeners', SCOPE],
])

export function isMessaging(part: string): part is 'relay' | 'consumer' {
  return part === 'relay' || part === 'consumer'
}

export function spanName(part: Part, name: string): string {
  const verb = isMessaging(part) ? operationOf(part) : part
  return name === part ? verb : `${verb} ${name}`
}

/** A relay's span is not a producer, because the message carries the context of `outbox.add`. */
export function spanKind(part: Part): number {
  if (part === 'relay') return CLIENT
  return part === 'consumer' || part === 'job' ? CONSUMER : INTERNAL
}

export function ownAttributes(part: string, name: string): Attributes {
  return { 'effectively_once.part': part, 'effectively_once.name': name }
}

export function messagingAttributes(part: 'relay' | 'consumer', name: string, broker: string = SCOPE): Attributes {
  return {
    'messaging.system': SYSTEMS.get(broker) ?? broker,
    'messaging.operation.name': operationOf(part),
    'messaging.operation.type': operationOf(part),
    [part === 'relay' ? 'messaging.destination.name' : 'messaging.consumer.group.name']: name,
  }
}

export function resultOf({ event }: OnceEvent): string {
  return event.slice(event.indexOf('.') + 1)
}

/** The value of `error.type`; undefined if the result is not a failure, as if a message waits for an earlier one, or a job for a signal. */
export function errorType(part: string, result: string, reason: string | undefined): string | undefined {
  if (reason === 'behind' || (part === 'job' && result === 'waiting')) return undefined
  return FAILURES.has(result) || (part === 'consumer' && result === 'mismatch') ? (reason ?? result) : undefined
}

/** For spans only, because these values are not bounded. */
export function addFacts(to: Attributes, part: Part, facts: EventFacts): void {
  const { id, reason, attempt, count, type, identity, waitsFor, untilMs } = facts
  const isMessage = isMessaging(part)
  if (id !== undefined) to[isMessage ? 'messaging.message.id' : 'effectively_once.id'] = id
  if (reason !== undefined) to['effectively_once.reason'] = reason
  if (attempt !== undefined) to['effectively_once.attempt'] = attempt
  if (count !== undefined && !isMessage) to['effectively_once.count'] = count
  if (type !== undefined) to['effectively_once.message.type'] = type
  if (waitsFor !== undefined) to['effectively_once.wait.name'] = waitsFor
  if (untilMs !== undefined) to['effectively_once.wait.until'] = new Date(untilMs).toISOString()
  if (identity === undefined) return
  const { key, scope, correlationId } = identity
  if (key !== undefined) to['effectively_once.key'] = key
  if (scope !== undefined) to['effectively_once.scope'] = [...scope]
  if (correlationId === undefined) return
  to[isMessage ? 'messaging.message.conversation_id' : 'effectively_once.correlation_id'] = correlationId
}

function operationOf(part: 'relay' | 'consumer'): string {
  return part === 'relay' ? 'send' : 'process'
}
