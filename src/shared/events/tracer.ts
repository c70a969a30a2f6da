/**
 * Tracer: the part of an exporter that an event cannot replace, because it sets the active context and carries it to other
 * processes. No method may throw.
 *
 * @module
 */

import type { EventFacts, OnceEvent, Part } from './event.ts'

/** Headers with a trace context, such as `traceparent`. They come from outside, so they may hold anything. */
export type Carrier = Readonly<Record<string, unknown>>

export type TraceHeaders = { readonly traceparent: string; readonly tracestate?: string }

export interface Tracer {
  /** @param from - The stored contexts of the job or of the messages. Without them the parent is the active span. */
  start(part: Part, name: string, facts: EventFacts | undefined, from: readonly Carrier[] | undefined): Span | undefined
  /** The active context, to be stored beside a payload. */
  carrier(): TraceHeaders | undefined
  /** A handler has come to a step, also to a stored one. The handler's line is still on the stack. */
  reaches?(operationId: string, name: string, call?: ReachedCall): void
  /** The package has seen a mistake in the program. Events do not have its message. */
  warned?(code: string, message: string): void
}

export interface ReachedCall {
  /** With the number of its round. */
  readonly storedName: string
  readonly options:
    | { readonly request: unknown; readonly delivery: string; readonly provider?: unknown; readonly facts?: unknown }
    | undefined
}

export interface Span {
  run<T>(work: () => T): T
  end(event: OnceEvent): void
  /** What the call of an effect does with money. Events do not say that. */
  moves?(movement: { readonly isOwed: boolean; readonly isMoney: boolean }): void
}
