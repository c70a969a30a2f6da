/**
 * Store contract: how jobs obey the control of their kind (./control.ts).
 *
 * Each claim brings its limits along, and the control holds only their use. So a limit ends with the code that has set it.
 * A place is taken while its job has a live lease: the end of a job writes nothing more, and a dead worker leaks none.
 *
 * @module
 */

/** One object for all versions of a kind and its finishing jobs. */
export interface ClaimLimit {
  /** The name in `once.define`. */
  readonly name: string
  /** The time between two claims; 0 without a rate. */
  readonly everyMs: number
  readonly concurrency: number | undefined
  /** The versions that the worker knows. Only their backlog is explained by the limit. */
  readonly versions: readonly number[]
}

/**
 * A store that has this keeps `limit` and `headStartMs` in `claimDue`, and leaves out a paused kind with its finishing jobs.
 * For a job of a paused kind, `claim` and `takeOver` answer `busy`.
 *
 * @internal
 */
export interface KindControls {
  /** @param claimedMs - Monotonic instant of the job's claim. With it, the answer `false` may be a second old. */
  isPaused(name: string, claimedMs?: number): Promise<boolean>
  /** Claims with a limit take no job of the kind for this time. It never shortens an earlier hold. */
  holdBack(name: string, forMs: number): Promise<void>
  /** The kinds whose next turn is ahead, or has waited less than `TURN_TAKEN_MS`. Their due jobs lack no worker. */
  limited(): Promise<readonly Pick<ClaimLimit, 'name' | 'versions'>[]>
}

export const TURN_TAKEN_MS = 3_000

/** Claims make up for this much lateness, because no timer is exact. Older turns are lost, so a rest earns no burst. */
export const CATCH_UP_MS = 40
/** The shortest wait for a turn, so that a high rate takes several jobs in each claim. */
export const TURN_MIN_MS = 10

/** While a full kind has had a claim within `TURN_TAKEN_MS`, a place is expected after this time. */
const PLACE_MS = 500

export interface Allowance {
  /** How many jobs may be claimed now. */
  readonly room: number
  /** When the next may be; null while long jobs take all places. */
  readonly opensInMs: number | null
}

/** The function `job_allowance` is the same rule for PostgreSQL. @param nextInMs - Negative if the next turn has come. */
export function allowance({ everyMs, concurrency }: ClaimLimit, nextInMs: number, running: number): Allowance {
  if (nextInMs > 0) return { room: 0, opensInMs: Math.max(nextInMs, TURN_MIN_MS) }
  const turns = everyMs === 0 ? Number.POSITIVE_INFINITY : Math.floor(Math.min(-nextInMs, CATCH_UP_MS) / everyMs) + 1
  const room = concurrency === undefined ? turns : Math.min(turns, concurrency - running)
  return room > 0 ? { room, opensInMs: 0 } : { room: 0, opensInMs: -nextInMs < TURN_TAKEN_MS ? PLACE_MS : null }
}

/** `nextInMs` after so many claims. */
export function nextTurnInMs({ everyMs }: ClaimLimit, nextInMs: number, claims: number): number {
  return Math.max(nextInMs, -CATCH_UP_MS) + claims * everyMs
}

/** The times in `DueJobs`, from the jobs that a claim has left. */
export function nextLook(left: readonly { readonly dueInMs: number; readonly opensInMs: number | null }[]): {
  readonly nextDueInMs: number | null
  readonly turnInMs?: number
} {
  const next: { nextDueInMs: number | null; turnInMs?: number } = { nextDueInMs: null }
  for (const { dueInMs, opensInMs } of left) {
    const inMs = dueInMs > 0 ? dueInMs : opensInMs
    if (inMs === null) continue
    next.nextDueInMs = Math.min(inMs, next.nextDueInMs ?? inMs)
    if (dueInMs <= 0 && inMs > 0) next.turnInMs = Math.min(inMs, next.turnInMs ?? inMs)
  }
  return next
}

/**
 * Begins the stored kind of a request that a job finishes. No defined kind has a colon, so workers of earlier releases never
 * take such an operation as an ordinary job.
 */
export const FINISHING = 'finish:'

/** The defined kind behind a stored kind, whose controls it obeys. */
export function controlName(kind: string): string {
  return kind.startsWith(FINISHING) ? kind.slice(FINISHING.length) : kind
}
