/**
 * Warning subject: the job or operation that a warning is about.
 *
 * @module
 */

import type { WarningFacts } from '../../shared/logger.ts'
import { controlName } from '../claim/limits.ts'

/** A job, or an operation of a caller, which has no kind. */
export interface Subject {
  readonly id: string
  readonly kind: string | null
  /** Absent if the process has not read the operation's payload. */
  readonly key?: string | null | undefined
}

export function factsOf({ id, kind, key }: Subject, error?: unknown): WarningFacts {
  return {
    operationId: id,
    kind: kind === null ? undefined : controlName(kind),
    error,
    identity: { key: key || undefined },
  }
}

export function named({ id, kind }: Subject): string {
  return kind === null ? `Operation ${id}` : `Job "${controlName(kind)}" (${id})`
}
