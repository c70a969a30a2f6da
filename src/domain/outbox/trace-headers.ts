/**
 * Trace headers: adds the active trace context to the headers of a row.
 *
 * A broker would quarantine a message that these headers push over its limit, and the limit is not known here. So a message that may
 * be near one goes without them.
 *
 * @module
 */

import type { OutboxRow } from '../../contracts/store/outbox/outbox-store.ts'
import type { TraceHeaders } from '../../shared/events/tracer.ts'
import { HEADERS_MAX } from './message.ts'

/** As Base64 it still leaves room in the 256 KiB of SNS and Service Bus. */
export const TRACED_PAYLOAD_BYTES_MAX = 163_840
/** All properties must fit into one frame of AMQP, which may have only 4 KiB. */
export const TRACED_HEADERS_BYTES_MAX = 2_048

/** A `traceparent` or `tracestate` of the user stays. */
export function withTraceHeaders(row: OutboxRow, trace: TraceHeaders): OutboxRow {
  if (Buffer.byteLength(row.payload) > TRACED_PAYLOAD_BYTES_MAX) return row
  if (row.headers === '{}') return { ...row, headers: JSON.stringify(trace) }
  if (Buffer.byteLength(row.headers) > TRACED_HEADERS_BYTES_MAX) return row
  const own = JSON.parse(row.headers) as Record<string, string>
  const names = Object.keys(own).map((name) => name.toLowerCase())
  if (names.includes('traceparent') || names.length > HEADERS_MAX - 2) return row
  const added = names.includes('tracestate') ? { traceparent: trace.traceparent } : trace
  // The user's headers stay first, because SQS packs those after the ninth into one.
  return { ...row, headers: JSON.stringify({ ...own, ...added }) }
}
