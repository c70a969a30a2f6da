/**
 * Stored trace: the context of the caller that started a job, as one text. It is `traceparent`, and after a space `tracestate`.
 *
 * @module
 */

import type { EventStream } from './stream.ts'
import type { Carrier } from './tracer.ts'

/** The active context; undefined without a tracer or a span. */
export function storedTrace({ tracer }: EventStream): string | undefined {
  const headers = tracer?.carrier()
  return headers?.tracestate === undefined ? headers?.traceparent : `${headers.traceparent} ${headers.tracestate}`
}

/** The argument `from` of `begin`. */
export function carriersOfTrace(trace: string | undefined): readonly Carrier[] | undefined {
  if (trace === undefined) return undefined
  const [traceparent = ''] = trace.split(' ', 1)
  return [{ traceparent, tracestate: trace.slice(traceparent.length + 1) }]
}
