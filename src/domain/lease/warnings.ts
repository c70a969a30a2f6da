/**
 * The warning about a write of a lease's owner that failed.
 *
 * @module
 */
import { causeOf } from '../../shared/error-text.ts'
import type { Reporter } from '../../shared/reporter.ts'

/**
 * Reports a write of an owner that no caller sees fail. All such writes share one warning, because they fail together.
 *
 * @param act - Completes "cannot": `renew its lease`.
 */
export function reportNotStored(reporter: Reporter, id: string, act: string, error: unknown): void {
  const effect = 'If this lasts, its next attempt continues after the last stored step'
  reporter.failed('progress-not-stored', `Operation ${id} cannot ${act}: ${causeOf(error)}. ${effect}`, '', {
    operationId: id,
    error,
  })
}
