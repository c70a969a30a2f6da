/**
 * The members of `@opentelemetry/api` 1.x that this entry point calls.
 *
 * @module
 */

export type Attributes = Record<string, string | number | boolean | string[] | undefined>

export interface Context {
  getValue(key: symbol): unknown
  setValue(key: symbol, value: unknown): Context
  deleteValue(key: symbol): Context
}

interface TraceState {
  get(key: string): string | undefined
  set(key: string, value: string): TraceState
  unset(key: string): TraceState
  serialize(): string
}

export interface SpanContext {
  traceId: string
  spanId: string
  traceFlags: number
  isRemote?: boolean
  traceState?: TraceState
}

export interface ApiSpan {
  spanContext(): SpanContext
  isRecording(): boolean
  setAttributes(attributes: Attributes): unknown
  setStatus(status: { code: number }): unknown
  end(): void
}

export interface SpanOptions {
  kind?: number
  attributes?: Attributes
  links?: { context: SpanContext }[]
}

export interface ApiTracer {
  startSpan(name: string, options?: SpanOptions, context?: Context): ApiSpan
}

interface MetricOptions {
  description?: string
  unit?: string
  advice?: { explicitBucketBoundaries?: number[] }
}

export interface Histogram {
  record(value: number, attributes?: Attributes): void
}

export type Observe = (result: { observe(value: number, attributes?: Attributes): void }) => void

export interface ObservableCounter {
  addCallback(callback: Observe): void
  removeCallback(callback: Observe): void
}

export interface MeterProvider {
  getMeter(
    name: string,
    version?: string,
  ): {
    createHistogram(name: string, options?: MetricOptions): Histogram
    createObservableCounter(name: string, options?: MetricOptions): ObservableCounter
  }
}

/** The module `@opentelemetry/api`. */
export interface OpenTelemetryApi {
  readonly ROOT_CONTEXT: Context
  readonly context: {
    active(): Context
    with(context: Context, call: () => void): unknown
  }
  readonly trace: {
    getTracer(name: string, version?: string): ApiTracer
    getSpan(context: Context): ApiSpan | undefined
    setSpan(context: Context, span: ApiSpan): Context
    setSpanContext(context: Context, spanContext: SpanContext): Context
  }
  readonly metrics: { getMeterProvider(): MeterProvider }
  createTraceState(text?: string): TraceState
}
