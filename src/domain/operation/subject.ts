/**
 * Subject: the job or operation that a warning is about.
 *
 * @module
 */
import { finisherOf } from './caller.ts'

/** A job, or an operation of a caller, which has no kind. */
export interface Subject {
  readonly id: string
  readonly kind: string | null
}

export function named({ id, kind }: Subject): string {
  return kind === null ? `Operation ${id}` : `Job "${finisherOf(kind) ?? kind}" (${id})`
}
