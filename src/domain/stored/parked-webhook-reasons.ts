/**
 * The reasons with which a webhook's event is parked although nothing has failed. A second route without a scope looks like a
 * replaced secret, and only a person knows which it is. A redrive leaves the reason in place, and is that person's answer.
 *
 * @module
 */

/** The record with the event's id names only other secrets, so the event may be a repeat. */
export const SHARED_ID = 'shared-id'
/** No worker with the event's secret has taken it, so it may belong to another route. */
export const OTHER_SECRET = 'other-secret'
/** The record with the event's id is of another type, so the provider's ids may not be unique. */
export const OTHER_TYPE = 'other-type'

export type HeldReason = typeof SHARED_ID | typeof OTHER_SECRET | typeof OTHER_TYPE

export function isHeldReason(reason: unknown): reason is HeldReason {
  return reason === SHARED_ID || reason === OTHER_SECRET || reason === OTHER_TYPE
}
