/**
 * Route counts: the requests that the guarded routes of this process have seen. ../../http/routes/key-adoption-counts.ts does the counting.
 *
 * @module
 */

/** Requests to one guarded route in this process, since it started. */
export interface RouteCounts {
  /** The option `operation`, or method and path pattern. */
  route: string
  /** True with `observe`: `replayed` and `refused` then count what the guard would have done. */
  observing: boolean
  requests: number
  /** Requests without an `Idempotency-Key`. */
  withoutKey: number
  /** Requests that got a stored response. */
  replayed: number
  /** Refused requests by the code of the refusal. */
  refused: Record<string, number>
}

export interface NamedCounts extends RouteCounts {
  /** For warnings and the row of the process: `route` without the values that may name a tenant. */
  readonly name: string
}
