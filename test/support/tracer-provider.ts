import * as api from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { CompositePropagator, W3CBaggagePropagator, W3CTraceContextPropagator } from '@opentelemetry/core'
import { type SpanProcessor, TracerProvider } from '@opentelemetry/sdk-trace'

/** Sets up tracing for the whole process, with the usual context manager and propagators of an application. */
export function registerTracing(spanProcessors: SpanProcessor[] = []): TracerProvider {
  const tracers = new TracerProvider({ spanProcessors })
  const propagators = [new W3CTraceContextPropagator(), new W3CBaggagePropagator()]
  api.trace.setGlobalTracerProvider(tracers)
  api.context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  api.propagation.setGlobalPropagator(new CompositePropagator({ propagators }))
  return tracers
}
