/** The real SDK with exporters in memory, registered for one test. */
import * as api from '@opentelemetry/api'
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import {
  InMemorySpanExporter,
  type ReadableSpan,
  SimpleSpanProcessor,
  type SpanProcessor,
  type TracerProvider,
} from '@opentelemetry/sdk-trace'
import { onTestFinished } from 'vitest'
import { openTelemetry } from '../../../src/adapters/otel/index.ts'
import type { Store } from '../../../src/contracts/store/store.ts'
import { createOnce, type LiveOnce, type OnceOptions } from '../../../src/index.ts'
import { registerTracing } from '../../support/tracer-provider.ts'

class Reader extends MetricReader {
  protected async onForceFlush(): Promise<void> {}
  protected async onShutdown(): Promise<void> {}
}

interface Point {
  readonly attributes: api.Attributes
  /** Of a histogram, the number of values. */
  readonly count: number
}

export interface Sdk {
  readonly tracers: TracerProvider
  spans(): ReadableSpan[]
  named(name: string): ReadableSpan[]
  points(metric: string): Promise<Point[]>
}

export function startSdk(...processors: readonly SpanProcessor[]): Sdk {
  const exporter = new InMemorySpanExporter()
  const reader = new Reader()
  const tracers = registerTracing([new SimpleSpanProcessor({ exporter }), ...processors])
  api.metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }))
  onTestFinished(() => {
    for (const part of [api.trace, api.context, api.propagation, api.metrics]) part.disable()
  })
  return {
    tracers,
    spans: () => exporter.getFinishedSpans(),
    named: (name) => exporter.getFinishedSpans().filter((span) => span.name === name),
    async points(metric) {
      const all = (await reader.collect()).resourceMetrics.scopeMetrics.flatMap(({ metrics }) => metrics)
      const points = all.find(({ descriptor }) => descriptor.name === metric)?.dataPoints ?? []
      return points.map(({ attributes, value }) => ({
        attributes,
        count: typeof value === 'number' ? value : value.count,
      }))
    },
  }
}

export function tracedOnce<Tx>(store: Store<Tx>, options: Partial<OnceOptions<Tx>> = {}): LiveOnce<Tx> {
  const once = createOnce({ store, quiet: true, ...options })
  onTestFinished(openTelemetry(once, api))
  // Its timers would outlive this test's context manager, and make spans in the next test.
  onTestFinished(() => once.close())
  return once
}

/** Runs `work` in a new trace, and returns the id of that trace. */
export function inRequest(work: () => unknown): Promise<string> {
  return api.trace.getTracer('shop').startActiveSpan('request', { root: true }, async (span) => {
    try {
      await work()
      return span.spanContext().traceId
    } finally {
      span.end()
    }
  })
}

export const activeTrace = (): string | undefined => api.trace.getActiveSpan()?.spanContext().traceId
export const traceOf = (span: ReadableSpan | undefined): string | undefined => span?.spanContext().traceId

/** The names from the root of the trace down to `span`. */
export function pathOf(spans: readonly ReadableSpan[], span: ReadableSpan | undefined): string[] {
  if (span === undefined) return []
  const parent = spans.find((other) => other.spanContext().spanId === span.parentSpanContext?.spanId)
  return [...pathOf(spans, parent), span.name]
}

export async function running<Part extends { start(): Promise<unknown>; stop(): Promise<unknown> }>(
  part: Part,
): Promise<Part> {
  onTestFinished(async () => void (await part.stop()))
  await part.start()
  return part
}
