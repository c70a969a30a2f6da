/**
 * Overdue: jobs that are due and that nobody takes, by kind and version.
 *
 * A job waits for a process that knows its kind in its version. When that was renamed, or left out of a deployment, it would
 * wait for ever, and nothing would fail. (I11)
 *
 * @module
 */

export interface OverdueKind {
  readonly kind: string
  /** Version of the code that has started them. */
  readonly version: number
  /** For how long the oldest one is due, milliseconds. */
  readonly overdueMs: number
}

export interface Overdue {
  /** One for each kind and version with jobs that are due. Reads one row for each that waits, however many jobs there are. */
  overdue(): Promise<readonly OverdueKind[]>
}
