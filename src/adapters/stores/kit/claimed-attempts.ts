/**
 * The fence of a claim on a waiting row.
 *
 * @module
 */

import type { WaitingClaim } from '../../../contracts/store/inbox/inbox-store.ts'

/** The attempts that the row has while the claim lasts. */
export function storedAttempts({ attempts, uncounted }: WaitingClaim): number {
  return uncounted === true ? attempts - 1 : attempts
}
