/**
 * Stream identity: the names of a stream or a schedule and of its steps (./advance.ts).
 *
 * @module
 */

import type { ProgressIdentity } from '../../contracts/store/stream-and-schedule-progress.ts'
import { identify, type ScopeInput } from '../operation/identity.ts'

/** First part of the scope of a step's record. */
export const PROGRESS_SCOPE = 'effectively-once.progress'

export function progressOf(kind: string, scope: ScopeInput, name: string): ProgressIdentity {
  return { ...identify([kind, ...[scope].flat()], name), name }
}
