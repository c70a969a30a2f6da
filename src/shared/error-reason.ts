/**
 * Error reason: separates errors that share a code, which callers rely on, but need different warnings.
 *
 * @module
 */

import { processWide } from './process-wide.ts'

/** `conflict`: a deadlock or a serialization failure. `timedOut`: a work or handler has used up its time limit. */
type Reason = 'conflict' | 'timedOut'

const reasons = /* @__PURE__ */ processWide('reasons', () => new WeakMap<object, Reason>())

export function withReason<E extends Error>(reason: Reason, error: E): E {
  reasons.set(error, reason)
  return error
}

export function hasReason(error: unknown, reason: Reason): boolean {
  return typeof error === 'object' && error !== null && reasons.get(error) === reason
}
