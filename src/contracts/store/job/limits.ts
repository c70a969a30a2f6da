/**
 * Store contract: how jobs obey the control of their kind (../pauses-and-limits.ts).
 *
 * Each claim brings its limits along, and the control holds only their use. So a limit ends with the code that has set it.
 * A place is taken while its job has a live lease: the end of a job writes nothing more, and a dead worker leaks none.
 *
 * Kinds with one `limit.name` share a control, whose name begins with `SHARED`. Each claim copies its next turn and its hold to the
 * controls of the kinds that it asks for. So lists read only the controls of kinds, and a kind leaves a limit by no longer asking.
 *
 * @module
 */

/** One object for all versions of a kind and its finishing jobs, and for all kinds that share it. */
export interface ClaimLimit {
  /** Of its control: the name in `once.define`, or `SHARED` and `limit.name`. */
  readonly name: string
  /** The time between two claims; 0 without a rate. */
  readonly everyMs: number
  readonly concurrency: number | undefined
  /** With it, scopes take turns (../../../domain/claim/turns.ts). A shared limit has none. */
  readonly perScope?: number | undefined
  /** With `perScope`: the time between two turns of one scope. A scope may have numbers of its own (./tenant-limits.ts). */
  readonly scopeEveryMs?: number | undefined
  /** The versions that the worker knows. Only their backlog is explained by the limit. */
  readonly versions: readonly number[]
}

/**
 * A store that has this keeps `limit` and `headStartMs` in `claimDue`, and leaves out a paused kind with its finishing jobs.
 * For a job of a paused kind, `claim` and `takeOver` answer `busy`.
 */
export interface KindControls {
  /** @param claimedMs - Monotonic instant of the job's claim. With it, the answer `false` may be a second old. */
  isPaused(name: string, claimedMs?: number): Promise<boolean>
  /** Claims with this limit take no job, or none of the cause's scope, for this time. It never shortens an earlier hold. */
  holdBack(name: string, forMs: number, cause: HoldCause): Promise<void>
  /** Makes the next turn of this limit so much later. Called after a claim with that limit. */
  postpone(name: string, byMs: number): Promise<void>
  /** Remembers a fact about the code of a kind (../../../domain/stored/kind-notes.ts). */
  note(name: string, fact: string): Promise<void>
  notes(name: string): Promise<readonly string[]>
  /**
   * The kinds whose next turn is ahead, or has waited less than `TURN_TAKEN_MS`. Their due jobs lack no worker. With `perScope`, a
   * claim that finds no scope with room counts as a turn.
   */
  limited(): Promise<readonly (Pick<ClaimLimit, 'name' | 'versions'> & { readonly nextInMs: number })[]>
  /**
   * Up to `limit` holds, those of whole kinds first. Then up to `limit` scopes at their limit that have a due job, those at their rate
   * first. A scope is at its rate until its turn has waited for `TURN_TAKEN_MS`.
   */
  held(limit: number): Promise<readonly HeldJobs[]>
  /**
   * The oldest due jobs of a stored kind and version. With `beside`, the oldest ones of several other scopes, as far as they take
   * turns. Its cost does not grow with the backlog of those in `beside`.
   */
  due(
    queue: { readonly kind: string; readonly version: number },
    limit: number,
    beside?: readonly string[],
  ): Promise<readonly DueSample[]>
}

export interface DueSample {
  readonly scope: string
  readonly overdueMs: number
  /** An older run of its key has a lease. */
  readonly isBehind: boolean
}

export interface HoldCause {
  /** The job that got the `Retry-After`. */
  readonly id: string
  /** The name and the status of its call. */
  readonly call: string
  /** Set if only this scope is held back. */
  readonly scope?: string | undefined
}

/** Jobs that wait for the limit of their kind. They continue by themselves. Later releases may add causes. */
export interface HeldJobs {
  readonly kind: string
  /** Absent if the whole kind is held back. */
  readonly scope?: string | undefined
  /**
   * - `per-scope`: the scope has as many running jobs as its limit allows.
   * - `rate`: the scope waits for the next turn of its rate.
   * - `retry-after`: a provider has asked for a pause.
   */
  readonly cause: 'per-scope' | 'rate' | 'retry-after'
  /** With `rate`: the milliseconds between two turns. */
  readonly everyMs?: number | undefined
  /** With `per-scope`. */
  readonly running?: number | undefined
  /** With `retry-after`: the job that got it, and the name and status of its call. */
  readonly id?: string | undefined
  readonly call?: string | undefined
  /** The milliseconds until the hold ends, or until the next turn. */
  readonly endsInMs?: number | undefined
}

export const TURN_TAKEN_MS = 3_000

/** Begins the name of a control that kinds share. No defined kind has a colon, so it is never the control of a kind. */
export const SHARED = 'limit:'

/** Begins the stored kind of a request that a job finishes. No defined kind has a colon, so it is never taken for an ordinary job. */
export const FINISHING = 'finish:'
