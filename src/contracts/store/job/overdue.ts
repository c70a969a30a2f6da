/**
 * Overdue: jobs that are due and that no worker takes, by kind and version.
 *
 * A job waits for a process that knows its kind in its version. If the kind was renamed, or left out of a deployment,
 * it would wait for ever, and nothing would fail. (I11)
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

export interface DoubtScan extends OverdueKind {
  /** Only jobs that became due after this instant, by the store's clock. */
  readonly afterMs: number
  /** Most jobs to read, apart from those with the due time of the last one. */
  readonly limit: number
}

export interface Scanned {
  /** The store's time at the read. */
  readonly nowMs: number
  /** Set if `limit` has ended the read: the due time of its last job. */
  readonly cutAtMs: number | undefined
}

export interface Overdue {
  /**
   * One entry for each kind and version with due jobs. Reads one row for each kind and version, however many jobs wait.
   *
   * @param mayOverlook - The caller keeps polling, so a kind that is costly to find may be left to a later call.
   */
  overdue(mayOverlook?: boolean): Promise<readonly OverdueKind[]>
  /**
   * Reads the due jobs of one kind and version, oldest first. Those with a call in doubt then count as due for `overdueMs`. If any job
   * has a head start of its own, they also get the longest one.
   */
  moveDoubtAhead(scan: DoubtScan): Promise<Scanned>
}
