/**
 * Events of a worker, for logs and metrics. They contain no payloads and no keys.
 *
 * @module
 */

export type WorkerEvent =
  /** `completed`: the outcome is stored. `leaseLost`: another process took the job over, and this attempt stores nothing more. */
  | { readonly type: 'completed' | 'leaseLost'; readonly id: string; readonly kind: string; readonly fence: bigint }
  /** The attempt ended without an outcome. `processing`: the job is tried again. `unknown` and `parked`: it waits for a person. */
  | {
      readonly type: 'released'
      readonly id: string
      readonly kind: string
      readonly fence: bigint
      readonly state: 'processing' | 'unknown' | 'parked'
      readonly reason: string
      /** The error that the handler threw. */
      readonly error: unknown
    }
  /** The job was parked, because its process crashed too often. */
  | { readonly type: 'parked'; readonly id: string; readonly kind: string | null; readonly claims: number }
  /**
   * Jobs of this kind and version are overdue, and this worker has no handler for them: the kind was renamed, or its version
   * is missing in `earlier`. Repeated every minute.
   */
  | { readonly type: 'unclaimed'; readonly kind: string; readonly version: number; readonly overdueMs: number }
  /** The database is not available. The worker tries again. */
  | { readonly type: 'unavailable'; readonly error: unknown; readonly retryInMs: number }
