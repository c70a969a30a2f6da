/**
 * Gauges: the present state of the database and of this process, for any exporter. Ages come first, because a count cannot
 * separate a standstill from a busy hour.
 *
 * @module
 */

export const COUNT_MAX = 1_000

export type GaugeName =
  | 'standstill_oldest_seconds'
  | 'standstills'
  | 'purge_lag_seconds'
  | 'schedule_late_seconds'
  | 'sample_age_seconds'
  | 'sample_failed'

/** The description of each gauge. */
export const GAUGES: Readonly<Record<GaugeName, string>> = {
  standstill_oldest_seconds: 'Age of the oldest operation or message in a state; 0 if there is none.',
  standstills: `Operations or messages in a state, up to ${COUNT_MAX}.`,
  purge_lag_seconds: 'Time for which the oldest expired row has waited for the purge.',
  schedule_late_seconds: 'Time for which the due tick of a schedule has not been started.',
  sample_age_seconds: 'Time since the database last answered all reads of the gauges.',
  sample_failed: '1 if the last reading of the gauges has failed with this error code.',
}

export interface Reading {
  readonly gauge: GaugeName
  readonly labels: Readonly<Record<string, string>>
  readonly value: number
}
