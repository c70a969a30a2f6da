/**
 * Error subtype: separates errors that share a code, which callers rely on, but need different warnings.
 *
 * @module
 */

import { isOnceError } from './errors.ts'
import { processWide } from './process-wide.ts'

/**
 * `conflict`: a deadlock or a serialization failure. `timedOut`: a work or handler has used up its time limit.
 * `leftOpen`: the cause of such an error, if the work had ended but a transaction of its own had not.
 * `yourTransaction`: a write was refused in a transaction that the application began. `kept`: an expired key waits for a redrive.
 * `killed`: another process has taken this one for dead, and rolled its transaction back.
 */
type Reason = 'conflict' | 'timedOut' | 'leftOpen' | 'yourTransaction' | 'kept' | 'killed'

const reasons = /* @__PURE__ */ processWide('reasons', () => new WeakMap<object, Reason>())

export function withReason<E extends Error>(reason: Reason, error: E): E {
  reasons.set(error, reason)
  return error
}

export function hasReason(error: unknown, reason: Reason): boolean {
  return typeof error === 'object' && error !== null && reasons.get(error) === reason
}

/** Whether the server refused to write. The application's own transaction may be read-only by its own choice. */
export function isFailover(error: unknown): boolean {
  return isOnceError(error, 'REPLICA_REFUSED') && !hasReason(error, 'yourTransaction')
}
