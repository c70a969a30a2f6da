/**
 * Job event: the history of a leased operation.
 *
 * @module
 */

/** An entry in the history of an operation. Oldest first. */
export interface JobEvent {
  readonly atMs: number
  readonly fence: bigint
  readonly event:
    | 'takenOver'
    | 'released'
    | 'failed'
    | 'unknown'
    | 'parked'
    | 'replaced'
    | 'cancelled'
    | 'resolved'
    | 'redriven'
    | 'undone'
    | 'unaccounted'
  readonly detail: string | null
  /** The file and line of the attempt's error. Set by `once.admin`. */
  readonly place?: string | undefined
}
