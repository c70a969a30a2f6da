/**
 * Gauges: the present state of the database and of this process, for any exporter. Ages come first, because a count cannot
 * separate a standstill from a busy hour.
 *
 * @module
 */

import type { Engine } from '../../domain/operation/engine.ts'

export const COUNT_MAX = 1_000

export type GaugeName =
  | 'standstill_oldest_seconds'
  | 'standstills'
  | 'hanging_oldest_seconds'
  | 'purge_lag_seconds'
  | 'schedule_late_seconds'
  | 'paused_seconds'
  | 'queue_ready'
  | 'queue_unacknowledged'
  | 'queue_consumers'
  | 'queue_dead_letters'
  | 'queue_troubles'
  | 'sample_age_seconds'
  | 'sample_failed'

/** The description of each gauge. */
export const GAUGES: Readonly<Record<GaugeName, string>> = {
  standstill_oldest_seconds: 'Age of the oldest operation or message in a state; 0 if there is none.',
  standstills: `Operations or messages in a state, up to ${COUNT_MAX}.`,
  hanging_oldest_seconds: 'Time without progress of the oldest handler in this process that is beyond its warnAfterMs.',
  purge_lag_seconds: 'Time for which the oldest expired row has waited for the purge.',
  schedule_late_seconds: 'Time for which the due tick of a schedule has not been started.',
  paused_seconds: 'Time for which a kind, a listener or a consumer has been paused.',
  queue_ready: 'Messages that wait in a queue, or the lag of a log.',
  queue_unacknowledged: 'Messages of a queue that consumers have and have not acknowledged.',
  queue_consumers: 'Consumers of a queue.',
  queue_dead_letters: 'Messages of a queue that the broker has given up.',
  queue_troubles: 'Queues or consumers that the newest reports show as stalled, shared, or skipping records.',
  sample_age_seconds: 'Time since the database last answered all reads of the gauges.',
  sample_failed: '1 if the last reading of the gauges has failed with this error code.',
}

export interface Reading {
  readonly gauge: GaugeName
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}

export function seconds(gauge: GaugeName, labels: Reading['labels'], ms: number): Reading {
  return { gauge, labels, value: Math.max(0, Math.round(ms)) / 1_000 }
}

/** These need no database, whose connections hanging handlers may hold. */
export function hangingHandlers({ reporter }: Engine<unknown>): Reading[] {
  const nowMs = performance.now()
  return [...reporter.events.tally.parts].flatMap(([part, names]) =>
    [...names].flatMap(([name, { hanging }]) => {
      const [oldest] = hanging
      return oldest === undefined ? [] : seconds('hanging_oldest_seconds', { part, name }, nowMs - oldest.sinceMs)
    }),
  )
}
