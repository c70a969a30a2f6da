/**
 * Store contract, controls: one row for each kind or consumer that all processes must treat alike.
 *
 * @module
 */

import type { Act } from './admin-act.ts'

/** A listener is the consumer `listener:NAME`. */
export type ControlPart = 'kind' | 'consumer'

export interface ControlTarget {
  readonly part: ControlPart
  readonly name: string
}

/** A pause that has not ended. Times are by the store's clock. */
export interface StoredPause extends ControlTarget {
  readonly actor: string
  /** Null if the role may not read it. */
  readonly reason: string | null
  readonly ageMs: number
  /** Null if only a resume ends it. */
  readonly endsInMs: number | null
}

/** `act` is its name in the audit log, where the subject is the target's name. */
export interface ControlAct extends Act {
  readonly act: string
}

/** @internal */
export interface ControlStore {
  /** A second pause replaces the actor, the reason and the end of the first, and keeps its age. */
  pause(target: ControlTarget, forMs: number | undefined, act: ControlAct): Promise<void>
  /** Keeps the row, which also holds limits. Returns false, and writes nothing, if it was not paused. */
  resume(target: ControlTarget, act: ControlAct): Promise<boolean>
  /** Oldest first. */
  pauses(): Promise<readonly StoredPause[]>
}
