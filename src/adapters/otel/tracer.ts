/**
 * Tracer: makes a span of each activity, and keeps the loops out of all traces. Errors of the SDK go to `onFailure`, and the work
 * continues without its span.
 *
 * @module
 */

import type { EventFacts, OnceEvent, Part } from '../../shared/events/event.ts'
import type { Carrier, Span, TraceHeaders, Tracer } from '../../shared/events/tracer.ts'
import { PACKAGE_VERSION } from '../../shared/process-wide.ts'
import type { ApiSpan, ApiTracer, Attributes, Context, OpenTelemetryApi, SpanContext } from './api.ts'
import {
  addFacts,
  errorType,
  isMessaging,
  messagingAttributes,
  ownAttributes,
  resultOf,
  SCOPE,
  spanKind,
  spanName,
} from './conventions.ts'
import { contextOf, headersOf } from './trace-context.ts'

/** The key of `suppressTracing` in `@opentelemetry/core`. The SDK starts no span under it, for any instrumentation. */
const SUPPRESSED = Symbol.for('OpenTelemetry SDK Context Key SUPPRESS_TRACING')
/** Distinguishes our suppression, which our spans lift, from that of the application. */
const IN_LOOP = Symbol.for('effectively-once loop')
/** `SpanStatusCode.ERROR`. */
const ERROR = { code: 2 }
/** The SDK's default limit. */
const LINKS_MAX = 128
/** These parts get spans also in a loop. A queue's runner is one, if a guarded request has started it. */
const USERS_WORK: ReadonlySet<Part> = new Set(['job', 'run', 'transaction'])
const NONE: readonly SpanContext[] = []

export class OtelTracer implements Tracer {
  readonly #api: OpenTelemetryApi
  readonly #onFailure: (error: unknown) => void
  readonly #onSend: (event: OnceEvent) => void
  #tracer: ApiTracer | undefined
  #loop: Context | undefined

  /** @param onSend - Gets the end of each send, of which subscribers only get sums. */
  constructor(api: OpenTelemetryApi, onFailure: (error: unknown) => void, onSend: (event: OnceEvent) => void) {
    this.#onSend = onSend
    this.#api = api
    this.#onFailure = onFailure
  }

  start(
    part: Part,
    name: string,
    facts: EventFacts | undefined,
    from: readonly Carrier[] | undefined,
  ): Span | undefined {
    try {
      const { trace } = this.#api
      const stored = from?.slice(0, LINKS_MAX).flatMap((one) => contextOf(one, this.#api) ?? []) ?? NONE
      const parent = this.#parent(part, from?.length === 1 ? stored[0] : undefined)
      const traceId = stored.length === 0 ? undefined : trace.getSpan(parent)?.spanContext().traceId
      // The conventions ask for a link to each message, also if it is the parent.
      const linked = isMessaging(part) ? stored : stored.filter((one) => one.traceId !== traceId)
      const attributes = ownAttributes(part, name)
      const isBatch = from !== undefined && from.length > 1
      if (isMessaging(part)) Object.assign(attributes, messagingAttributes(part, name, facts?.broker))
      if (facts?.source !== undefined) attributes['messaging.destination.name'] = facts.source
      if (isBatch) attributes['messaging.batch.message_count'] = from.length
      const options = { kind: spanKind(part), attributes, links: linked.map((context) => ({ context })) }
      this.#tracer ??= trace.getTracer(SCOPE, PACKAGE_VERSION)
      const span = this.#tracer.startSpan(spanName(part, name), options, parent)
      const context = trace.setSpan(parent, span)
      return { run: (work) => this.#within(context, work), end: (event) => this.#end(span, part, event, isBatch) }
    } catch (error) {
      this.#onFailure(error)
      return undefined
    }
  }

  carrier(): TraceHeaders | undefined {
    try {
      const span = this.#api.trace.getSpan(this.#api.context.active())
      return span && headersOf(span.spanContext())
    } catch (error) {
      this.#onFailure(error)
      return undefined
    }
  }

  /** Calls `loop` without the active span, and with no spans for its polls. */
  untraced<T>(loop: () => T): T {
    this.#loop ??= this.#api.ROOT_CONTEXT.setValue(SUPPRESSED, true).setValue(IN_LOOP, true)
    return this.#within(this.#loop, loop)
  }

  /** A call belongs to its caller's trace. A message, and a job of a worker, belong to the trace that stored them. */
  #parent(part: Part, stored: SpanContext | undefined): Context {
    const { context, trace, ROOT_CONTEXT } = this.#api
    const active = context.active()
    const isInLoop = active.getValue(IN_LOOP) === true
    if (!isMessaging(part) && !(isInLoop && USERS_WORK.has(part))) {
      return stored === undefined || trace.getSpan(active) !== undefined ? active : trace.setSpanContext(active, stored)
    }
    if (stored !== undefined) return trace.setSpanContext(ROOT_CONTEXT, stored)
    // `once.inbox` runs in its caller's span. An ended span was kept by a socket that some request has opened.
    return trace.getSpan(active)?.isRecording() === true ? active : ROOT_CONTEXT
  }

  /** Calls `work` exactly once and passes its result or error on, even if the context manager throws. */
  #within<T>(context: Context, work: () => T): T {
    let isCalled = false
    let thrown: { readonly error: unknown } | undefined
    let result: T | undefined
    try {
      this.#api.context.with(context, () => {
        isCalled = true
        try {
          result = work()
        } catch (error) {
          thrown = { error }
        }
      })
    } catch (error) {
      this.#onFailure(error)
    }
    if (thrown !== undefined) throw thrown.error
    return isCalled ? (result as T) : work()
  }

  #end(span: ApiSpan, part: Part, event: OnceEvent, isBatch: boolean): void {
    try {
      if (span.isRecording()) {
        const result = resultOf(event)
        const attributes: Attributes = { 'effectively_once.result': result }
        // The event that ends a batch is about one of its messages.
        if (!isBatch) addFacts(attributes, part, event)
        const error = errorType(part, result, event.reason)
        if (error !== undefined) {
          attributes['error.type'] = error
          span.setStatus(ERROR)
        }
        span.setAttributes(attributes)
      }
      span.end()
      if (part === 'relay') this.#onSend(event)
    } catch (error) {
      this.#onFailure(error)
    }
  }
}
