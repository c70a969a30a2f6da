/**
 * Trace context: the headers `traceparent` and `tracestate` (https://www.w3.org/TR/trace-context/).
 *
 * The application's propagators are not used. They would store baggage, and a stored context must stay readable after a change
 * of them.
 *
 * @module
 */

import { headerText } from '../../contracts/broker/read-relay-headers.ts'
import type { Carrier, TraceHeaders } from '../../shared/events/tracer.ts'
import type { OpenTelemetryApi, SpanContext } from './api.ts'

/** The standard asks to pass on at least this much. */
const STATE_CHARS_MAX = 512
/** Later versions may append fields. */
const PARENT = /^(?:00(?=.{53}$)|(?!00|ff)[\da-f]{2})-(?!0{32})([\da-f]{32})-(?!0{16})([\da-f]{16})-([\da-f]{2})(?:-|$)/
const PRINTABLE = /^[ -~]+$/

/** Undefined for an invalid context, which the API makes when no SDK is registered. */
export function headersOf({ traceId, spanId, traceFlags, traceState }: SpanContext): TraceHeaders | undefined {
  const traceparent = `00-${traceId}-${spanId}-${traceFlags.toString(16).padStart(2, '0')}`
  if (!PARENT.test(traceparent)) return undefined
  const tracestate = boundedState(traceState?.serialize())
  return tracestate === undefined ? { traceparent } : { traceparent, tracestate }
}

/** Undefined if the headers are missing or malformed. */
export function contextOf(carrier: Carrier, api: OpenTelemetryApi): SpanContext | undefined {
  const [, traceId, spanId, flags] = PARENT.exec(headerText(carrier['traceparent']) ?? '') ?? []
  if (traceId === undefined || spanId === undefined || flags === undefined) return undefined
  const context = { traceId, spanId, traceFlags: Number.parseInt(flags, 16), isRemote: true }
  const state = boundedState(headerText(carrier['tracestate']))
  return state === undefined ? context : { ...context, traceState: api.createTraceState(state) }
}

/** Drops whole entries from the end. */
function boundedState(state = ''): string | undefined {
  const end = state.length <= STATE_CHARS_MAX ? state.length : Math.max(0, state.lastIndexOf(',', STATE_CHARS_MAX))
  const kept = state.slice(0, end)
  return PRINTABLE.test(kept) ? kept : undefined
}
