/**
 * OpenTelemetry: spans and metrics through the application's own `@opentelemetry/api`.
 *
 * @module
 */

import { engineOf } from '../../domain/operation/engine.ts'
import { loopWrappers } from '../../shared/detach-async-context.ts'
import { describeError } from '../../shared/error-name.ts'
import { processWide } from '../../shared/process-wide.ts'
import type { OpenTelemetryApi } from './api.ts'
import { OtelMetrics } from './metrics.ts'
import { OtelTracer } from './tracer.ts'

export type { OpenTelemetryApi }

interface Shared {
  readonly metrics: OtelMetrics
  users: number
}

/** Of two observations with the same attributes the SDK keeps only the last, so all `once` count in one table. */
const tables = /* @__PURE__ */ processWide('otel metrics', () => new WeakMap<object, Shared>())

/**
 * Reports the work of `once` as spans and metrics, and stores the trace context with its jobs and messages. Call it before you start
 * workers, relays, consumers and listeners; otherwise other instrumentations make spans for their polls.
 *
 * @remarks
 * Jobs and messages keep `traceparent` and up to 512 characters of `tracestate`, but never baggage. Neither is part of a fingerprint.
 * A job stays in the trace of its first `start`, unless it is replaced. The span of a batch has links to its messages.
 *
 * A message keeps a `traceparent` header that you have given it. No context is added to a consumer's reply, or to a message whose
 * stored payload exceeds 160 KiB, or whose headers exceed 2 KiB or 62 names.
 *
 * Failures have `error.type`, and never an error's message. `messaging.system` is `rabbitmq`, `kafka`, `aws_sqs`, `aws.sns`,
 * `servicebus` or the `name` of your own broker, and otherwise `effectively-once`.
 *
 * `effectively_once.events` counts each event under at most 200 pairs of name and reason, and further pairs as `_OTHER`. The metrics
 * of messages are `messaging.client.sent.messages`, `messaging.client.operation.duration`, `messaging.client.consumed.messages` and
 * `messaging.process.duration`.
 *
 * @param api - The whole module `@opentelemetry/api`.
 * @returns A function that ends the reporting.
 * @throws {TypeError} `api` is another object, or this `once` already reports to OpenTelemetry.
 * @example
 * openTelemetry(once, api) // after import * as api from '@opentelemetry/api'
 */
export function openTelemetry(once: object, api: OpenTelemetryApi): () => void {
  const { reporter, registry } = engineOf('openTelemetry', once)
  const { events } = reporter
  if (!isApi(api))
    throw new TypeError("openTelemetry takes the whole module: import * as api from '@opentelemetry/api'")
  if (events.tracer !== undefined) throw new TypeError('openTelemetry was already called for this once')
  const onFailure = (error: unknown) => {
    const message = `The OpenTelemetry SDK threw ${describeError(error)}. The work continues, but spans or metrics are missing`
    reporter.report('telemetry-failed', message, 'otel', { error })
  }
  const shared = tables.get(api.metrics) ?? { metrics: new OtelMetrics(api), users: 0 }
  tables.set(api.metrics, shared)
  shared.users += 1
  const { metrics } = shared
  const tracer = new OtelTracer(api, onFailure, (event) => metrics.recordSend(event))
  const unsubscribe = events.subscribe((event) => metrics.record(event), onFailure)
  events.tracer = tracer
  loopWrappers.push(tracer)
  const unwrap = () => loopWrappers.includes(tracer) && loopWrappers.splice(loopWrappers.indexOf(tracer), 1)
  // The list would keep a closed `once` in memory. Its counts stay for the SDK's last export.
  registry.onClose(unwrap)
  return () => {
    if (events.tracer !== tracer) return
    events.tracer = undefined
    unwrap()
    unsubscribe()
    shared.users -= 1
    if (shared.users > 0) return
    tables.delete(api.metrics)
    metrics.stop()
  }
}

function isApi(given: Partial<OpenTelemetryApi> | undefined): boolean {
  return [given?.trace, given?.context, given?.metrics, given?.ROOT_CONTEXT].every((member) => member !== undefined)
}
