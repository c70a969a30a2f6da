/** Moment: a step of a path is sent or answered, with the changes that it made outside the process. */
import type { Boundary } from '../../tools/drill/run/boundary.ts'

/** The state of the database after a step. */
export interface Snapshot {
  /** The same for the same rows. */
  readonly digest: string
  /** The tables whose rows have changed. */
  readonly changed: readonly string[]
}

/** The moments of a run are listed in the order in which they happened. */
export interface Moment {
  /** The name in the statement's comment, otherwise the label of the step. */
  readonly step: string
  readonly boundary: Boundary
  readonly side: 'before' | 'after'
  /** Undefined if the step left the database unchanged. */
  readonly snapshot?: Snapshot | undefined
}

/** A name for the durable change that a step made. Undefined if it has changed nothing yet. */
export function changeOf({ step, boundary: { kind, answer }, side, snapshot }: Moment): string | undefined {
  if (side === 'before') return undefined
  const lasts = kind === 'sql' ? snapshot !== undefined : answer?.durable === true
  return lasts ? [kind, step, ...(snapshot?.changed ?? [])].join(' ') : undefined
}
