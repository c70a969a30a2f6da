/**
 * Refused work: jobs that a provider's refusal has rejected while no caller waited, and refused calls that are sent again.
 *
 * A listed job keeps its payload, and a purge spares it. It leaves the list by a new run of its key, a cancel, or a person's act.
 *
 * @module
 */

/**
 * - `unread`: it can run again.
 * - `read`: the same, but a caller could read the rejection, and may have acted on it.
 * - `half-done`: a new run would repeat earlier steps, or lack what a compensation has given back.
 */
export type RefusedState = 'unread' | 'read' | 'half-done'

export interface RefusedListing {
  readonly state: RefusedState
  readonly reason: string
}

export interface RefusedRow {
  readonly id: string
  /** The `after` of the next page. */
  readonly position: string
  readonly scope: string
  readonly kind: string
  readonly version: number
  readonly state: RefusedState
  /** Null if it is erased, or closed to this role. */
  readonly reason: string | null
  readonly sinceMs: number
  readonly ageMs: number
}

export interface RefusedEntry extends RefusedRow {
  /** Null like `reason`. */
  readonly payload: string | null
}

export interface RefusedWork<Lease, Intent> {
  /** Oldest first. */
  page(limit: number, after?: string): Promise<readonly RefusedRow[]>
  /** @param withRuns - `id` is that of a key, and its newest listed run is meant. */
  find(id: string, withRuns?: boolean): Promise<RefusedEntry | undefined>
  /** Changes `unread` to `read`. */
  markRead(id: string): Promise<void>
  /** Gives a refused call this intent, as one that is proven not applied. A call in another state stays as it is. */
  reopen(lease: Lease, name: string, intent: Intent): Promise<'stored' | 'fenced' | 'unresolved'>
}
