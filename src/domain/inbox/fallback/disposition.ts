/**
 * Disposition: the dispatcher's next move with a message.
 *
 * @module
 */

/**
 * - `done`: its outcome is committed. Settle it.
 * - `returned`: it goes back to the host of an inbox, which delivers it again. So does the rest of its key.
 * - `again`: try it again after a pause. With `reclaim` its claim is gone, and it needs a new one.
 * - `unavailable`: the store is unavailable. Keep it, unacknowledged.
 * - `stopped`: the consumer has aborted it. Give it back.
 */
export type Disposition =
  | Finished
  | { readonly kind: 'stopped' }
  | { readonly kind: 'again'; readonly afterMs: number; readonly reclaim?: boolean }
  | { readonly kind: 'unavailable'; readonly error: unknown }

/** The message leaves the dispatcher. */
export type Finished =
  | { readonly kind: 'done'; readonly outcome: 'applied' | 'duplicate' | 'quarantined' | 'waiting' }
  | { readonly kind: 'returned'; readonly error: unknown }

export const APPLIED: Finished = { kind: 'done', outcome: 'applied' }
export const DUPLICATE: Finished = { kind: 'done', outcome: 'duplicate' }
export const QUARANTINED: Finished = { kind: 'done', outcome: 'quarantined' }
export const WAITING: Finished = { kind: 'done', outcome: 'waiting' }
/** The broker's dead letters take the place of the quarantine. */
export const DEAD_LETTER: Finished = { kind: 'done', outcome: 'quarantined' }
