/**
 * Events: what `kind.follow` takes and gives.
 *
 * @module
 */

import type { JobOutcome } from '../step/child-options.ts'

export interface FollowOptions {
  /** The `id` of the last event that you have got. Default: the output is given from its beginning. */
  readonly after?: number | undefined
  /** Ends the iteration without an event `end`. The job goes on. */
  readonly signal?: AbortSignal | undefined
}

/** `step` is the stored name of the step that has emitted, or null for the handler itself. */
export type FollowEvent<Result> =
  | { readonly type: 'output'; readonly id: number; readonly step: string | null; readonly value: unknown }
  /** Drop the values of this step that you have got. */
  | { readonly type: 'reset'; readonly id: number; readonly step: string | null }
  /** Values are missing: the job has emitted more than 16 MiB, or a fail-over has lost some. */
  | { readonly type: 'truncated'; readonly id: number }
  | ({ readonly type: 'end' } & JobOutcome<Result>)
