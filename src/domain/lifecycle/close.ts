/**
 * Close: stops the parts of one `once`, those that add work before those that pass it on.
 *
 * ```text
 * schedules, consumers, listeners' handlers, workers -> runs -> publish -> relays -> hooks, connections
 * ```
 *
 * The first group stops together: its unfinished work stays in the database or the broker, and their waits must not add up.
 * Runs follow, because a handler may still call `once.run`.
 *
 * @module
 */

import type { OutboxStore } from '../../contracts/store/outbox/outbox-store.ts'
import type { RunningPart } from '../../shared/running-parts.ts'
import { bounded, pause } from '../../shared/waiting.ts'
import { beginStopOfRuns } from '../job/owner/graceful-shutdown.ts'
import { STOP_TIMEOUT_MS } from '../lease/stop-times.ts'
import type { Engine } from '../operation/engine.ts'

const TIMEOUT_MS = 40_000
/** The default bound exceeds the longest `stopTimeoutMs` by at least this time, for the later steps. */
const SPARE_MS = 10_000
const PUBLISH_MS = 5_000
const PUBLISH_POLL_MS = 20
/** Stores round ages, and their clocks run at another rate. */
const AGE_MARGIN_MS = 100
/** Each step gets this time even after the bound, so that one hanging part does not keep the others from stopping. */
const STEP_MIN_MS = 500

export async function close<Tx>(engine: Engine<Tx>, timeoutMs: number | undefined): Promise<void> {
  const { registry, store, reporter } = engine
  const { parts } = registry
  const boundMs =
    timeoutMs ?? parts.reduce((ms, part) => Math.max(ms, (part.stopTimeoutMs ?? 0) + SPARE_MS), TIMEOUT_MS)
  const untilMs = performance.now() + boundMs
  const leftMs = () => Math.max(STEP_MIN_MS, untilMs - performance.now())
  const step = (works: readonly unknown[], ms = leftMs()) => bounded(Promise.allSettled(works), ms)
  const publishers = parts.filter(({ kind }) => kind === 'relay' || kind === 'listeners')
  // The handler of a job may call `once.run`, which then gets as long as its worker.
  const workers = parts.filter(({ kind }) => kind === 'worker')
  const runsMs = Math.max(STOP_TIMEOUT_MS, ...workers.map(({ stopTimeoutMs = 0 }) => stopTimeoutMs))

  const stopRuns = beginStopOfRuns(engine, Math.min(runsMs, leftMs() - STEP_MIN_MS))
  await step(parts.filter(({ kind }) => kind !== 'relay').map((part) => part.stopHandlers?.() ?? stop(part)))
  await step([stopRuns()])
  if (publishers.length > 0) {
    const over = new AbortController()
    await step([published(store.outbox, over.signal)], Math.min(PUBLISH_MS, leftMs()))
    over.abort()
  }
  await step(publishers.map(stop))
  await registry.endClose()
  // The first wakes the relays and workers of other processes. The second returns the connection that renews leases.
  await step([store.outbox.notifier.flush?.(), engine.parts.missing.includes('jobs') || store.jobs.renew([])])

  const left = new Set(registry.parts.map(({ kind, name }) => (kind === 'schedule' ? kind : `${kind} "${name}"`)))
  if (left.size > 0) {
    const next = 'Other processes continue their work after their leases end. Check the database and the broker'
    reporter.report('close-timed-out', `once.close() gave up after ${boundMs} ms on: ${[...left].join(', ')}. ${next}`)
  }
  reporter.endTimers()
}

/** Also waits for a `start`, which may still use the pool. */
function stop(part: RunningPart): Promise<unknown> {
  return Promise.allSettled([part.stop(), part.begun])
}

/** Waits for the messages that exist now. Other processes keep adding, so the outbox may never be empty. */
async function published(outbox: OutboxStore, signal: AbortSignal): Promise<void> {
  const sinceMs = performance.now()
  outbox.notifier.notify()
  while (!signal.aborted) {
    const waitedMs = performance.now() - sinceMs
    const { oldestMs } = await outbox.pending()
    // Cosmos DB answers 0 for messages that it has not read yet.
    if (oldestMs === null || (oldestMs > 0 && oldestMs < waitedMs - AGE_MARGIN_MS)) return
    await pause(PUBLISH_POLL_MS, signal)
  }
}
