/**
 * Unaccounted: calls that took effect at a provider, or may have, and that no stored outcome accounts for.
 *
 * An effect gives a key up when it is proven that nothing has happened with it. A proof can be wrong: a webhook may
 * report later that the first call was applied, when the second one is on its way or done. Such a call may have moved
 * money, so it is listed until a person has accounted for it, however old it gets. (I11)
 *
 * @module
 */

import type { Act } from './act.ts'

export interface UnaccountedEffect {
  /** Id of the operation. Its record may have expired. */
  readonly id: string
  readonly scope: string
  /** Name of the effect. */
  readonly effect: string
  /** The key that the provider got for this call. */
  readonly providerKey: string
  /** True: the call took effect. False: it may have, in addition to the call whose result is stored. */
  readonly applied: boolean
  /** Milliseconds since this was found out. */
  readonly ageMs: number
}

export interface Unaccounted {
  /** Oldest first, at most `limit`. */
  unaccounted(limit: number): Promise<readonly UnaccountedEffect[]>
  /** A person has undone or accepted the call with this key. Audited. */
  accountFor(providerKey: string, act: Act): Promise<'accounted' | 'notFound' | 'busy'>
}
