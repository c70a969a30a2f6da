/**
 * Telemetry: the cost of events, metrics and spans for a guarded transaction. Nothing is sent anywhere.
 *
 * @module
 */

import * as api from '@opentelemetry/api'
import { AsyncLocalStorageContextManager } from '@opentelemetry/context-async-hooks'
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics'
import { BatchSpanProcessor, type SpanExporter, TracerProvider } from '@opentelemetry/sdk-trace'
import { Registry } from 'prom-client'
import { startDatabase } from './database.ts'
import { aboutDatabase, guardedInsert } from './guard.ts'
import { paired, type Run } from './paired.ts'
import { type RatioGoal, type Result, ratioResult } from './report.ts'
import { core, otel, prom, stores } from './subject.ts'
import type { SuiteOptions, SuiteResult } from './suite.ts'

const GOAL: RatioGoal = { cpuLimit: 1.03 }
/** The speed of a shared machine drifts by more than the goal within a second, so the slices are short and many. */
const SLICES = { callers: 64, sliceMs: 60 }
const WARM_UP_FIRST = 8_000
const WARM_UP = 5_000
/** Those of `openTelemetry`. */
const BUCKETS = [0.005, 0.01, 0.025, 0.05, 0.075, 0.1, 0.25, 0.5, 0.75, 1, 2.5, 5, 7.5, 10]

export async function telemetrySuite({ say, pairs = 135, only }: SuiteOptions): Promise<SuiteResult> {
  const database = await startDatabase()
  try {
    const store = stores.postgres(database.pool({ pipeline: true }))
    const plain = core.createOnce({ store })
    await plain.migrate()
    const unheard = () => guardedInsert(plain)
    const results: Result[] = []
    const measure = async (name: string, goal: RatioGoal, prepare: (once: typeof plain) => Run) => {
      if (only !== undefined && only !== name) return
      await database.settle()
      const once = core.createOnce({ store })
      const baseline = prepare(once)
      const candidate = () => guardedInsert(once)
      const warmUp = results.length === 0 ? WARM_UP_FIRST : WARM_UP
      const figures = await paired({ ...SLICES, candidate, baseline, pairs, warmUp, cpu: database.cpu })
      results.push(ratioResult(name, figures, goal, say))
    }
    await measure('telemetry-subscriber', {}, (once) => {
      once.subscribe(() => {})
      return unheard
    })
    await measure('telemetry-prometheus', GOAL, (once) => {
      prom.prometheus(once, new Registry())
      return unheard
    })
    // Last, because the SDK registers itself for the whole process.
    const stopSdk = startSdk()
    await measure('telemetry-otel', GOAL, (once) => {
      otel.openTelemetry(once, api)
      return byHand(unheard)
    })
    await stopSdk()
    return { ...aboutDatabase(database), results }
  } finally {
    await database.stop()
  }
}

class UnreadMetrics extends MetricReader {
  protected async onShutdown(): Promise<void> {}
  protected async onForceFlush(): Promise<void> {}
}

/** Every span is recorded and batched, and then dropped. */
function startSdk(): () => Promise<unknown> {
  const dropping: SpanExporter = { export: (_spans, done) => done({ code: 0 }), shutdown: async () => {} }
  const traces = new TracerProvider({ spanProcessors: [new BatchSpanProcessor({ exporter: dropping })] })
  const metrics = new MeterProvider({ readers: [new UnreadMetrics()] })
  api.context.setGlobalContextManager(new AsyncLocalStorageContextManager().enable())
  api.trace.setGlobalTracerProvider(traces)
  api.metrics.setGlobalMeterProvider(metrics)
  return () => Promise.all([traces.shutdown(), metrics.shutdown()])
}

/** The span and the measurement that `openTelemetry` makes of a transaction. */
function byHand(run: Run): Run {
  const tracer = api.trace.getTracer('by hand')
  const duration = api.metrics
    .getMeter('by hand')
    .createHistogram('duration', { unit: 's', advice: { explicitBucketBoundaries: BUCKETS } })
  const attributes = { 'effectively_once.part': 'transaction', 'effectively_once.name': 'transaction' }
  const labels = { ...attributes, 'effectively_once.result': 'succeeded' }
  const ended = { 'effectively_once.result': 'succeeded', 'effectively_once.id': crypto.randomUUID() }
  return () =>
    tracer.startActiveSpan('transaction', { attributes }, async (span) => {
      const beganMs = performance.now()
      await run()
      duration.record((performance.now() - beganMs) / 1_000, labels)
      span.setAttributes(ended).end()
    })
}
