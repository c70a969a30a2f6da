/**
 * Work left: what the workers, schedules and listeners of this process would do next, by the store's clock.
 *
 * @module
 */

import { controlName } from '../claim/limits.ts'
import { nextJobs } from '../job/worker/stranded-jobs.ts'
import { consumerOf } from '../listener/subscriptions.ts'
import type { Engine } from '../operation/engine.ts'
import { progressOf } from '../progress/stream-identity.ts'
import { schedulesOf } from '../schedule/defined-schedule.ts'
import { isAmong, pausesIn } from '../standstill/pauses.ts'
import { hasKind, type TimedKind } from '../standstill/timed-workers.ts'

/** The result of `once.work({ forMs })`. Paused work does not count. Later releases add members. */
export interface WorkLeft {
  /** No job and no event is due. */
  readonly isDone: boolean
  /** The kinds that have a due job. */
  readonly kinds: readonly string[]
  /** Whether events wait in the outbox, or are due for a listener of the call. */
  readonly hasEvents: boolean
  /** Milliseconds until a job, a retry or a schedule's tick is due: 0 if one is due now, and null if none will be. */
  readonly nextInMs: number | null
}

export interface Own {
  readonly kinds: readonly TimedKind[]
  readonly listeners: readonly string[]
  readonly hasRelay: boolean
}

const MESSAGES_MAX = 100

/** @param pastTicksMs - A tick up to this long before the call counts as due. */
export async function workLeft<Tx>(engine: Engine<Tx>, own: Own, pastTicksMs: number): Promise<WorkLeft> {
  const { store, parts } = engine
  const ticksSinceMs = performance.now() - pastTicksMs
  const pauses = await pausesIn(store)
  const isInOutbox = !parts.missing.includes('outbox') && (await store.outbox.pending()).oldestMs !== null
  const messagesAtMs: number[] = []
  for (const name of own.listeners.filter((one) => !isAmong(pauses, { part: 'listener', name: one }))) {
    const waiting = await store.inbox.listWaiting({ consumer: consumerOf(name), limit: MESSAGES_MAX })
    // The later messages of a key wait for its first one.
    const firsts = new Map(waiting.toReversed().map((message) => [message.orderingKey ?? message, message]))
    for (const { reason, dueAt } of firsts.values())
      if (reason !== 'no-handler' && reason !== 'quarantined') messagesAtMs.push(dueAt.getTime())
  }
  const queued = await nextJobs(
    store,
    ({ kind, version }) => hasKind(own.kinds, kind, version) && !isAmong(pauses, { part: 'kind', name: kind }),
  )
  const stored = await (await store.schedules?.())?.firstDue()
  // A stored schedule that is due counts as the job that it is about to start.
  const jobs = [
    ...queued,
    ...(stored?.rows ?? [])
      .filter(({ kind }) => own.kinds.some(({ name }) => name === kind))
      .map(({ kind, dueAtMs }) => ({ kind, inMs: dueAtMs - Number(stored?.nowMs) })),
  ]
  const { schedules } = schedulesOf(engine)
  // The clock is read last, so that a message that became due during the other reads counts as due.
  const nowMs = messagesAtMs.length + schedules.size === 0 ? 0 : await storeTimeMs(engine)
  const messagesInMs = messagesAtMs.map((atMs) => atMs - nowMs)
  const ticksAfter = new Date(nowMs - (performance.now() - ticksSinceMs))
  const ticksInMs = Array.from(
    schedules.values(),
    ({ times }) => (times.next(ticksAfter)?.at.getTime() ?? Infinity) - nowMs,
  )
  const kinds = [...new Set(jobs.filter(({ inMs }) => inMs <= 0).map(({ kind }) => controlName(kind)))]
  const hasEvents = isInOutbox || messagesInMs.some((inMs) => inMs <= 0)
  const allInMs = [
    ...jobs.map(({ inMs }) => inMs),
    ...messagesInMs,
    ...ticksInMs,
    isInOutbox && own.hasRelay ? 0 : Infinity,
  ]
  const nextInMs = allInMs.reduce((least, inMs) => Math.min(least, Math.max(0, Math.ceil(inMs))), Infinity)
  return {
    isDone: kinds.length === 0 && !hasEvents,
    kinds,
    hasEvents,
    nextInMs: nextInMs === Infinity ? null : nextInMs,
  }
}

/** Listeners and schedules need a store with progress, and every read of it returns the time, also for an unknown id. */
async function storeTimeMs<Tx>({ store }: Engine<Tx>): Promise<number> {
  return (await store.progress.read(progressOf('work', 'effectively-once', 'clock').id)).nowMs
}
