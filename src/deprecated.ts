/**
 * Members of `once` that have moved to `once.admin`. They keep working at their earlier place.
 *
 * @module
 */

import type { OnceAdmin } from './admin.ts'

export interface DeprecatedMembers {
  /** @deprecated Use `once.admin.resolve`. */
  resolve: OnceAdmin['resolve']
  /** @deprecated Use `once.admin.redrive`. */
  redrive: OnceAdmin['redrive']
  /** @deprecated Use `once.admin.quarantined`. */
  quarantined: OnceAdmin['quarantined']
  /** @deprecated Use `once.admin.redriveMessages`. */
  redriveMessages: OnceAdmin['redriveMessages']
  /** @deprecated Use `once.admin.discardMessages`. */
  discardMessages: OnceAdmin['discardMessages']
  /** @deprecated Use `once.admin.unfinished`. */
  unfinished: OnceAdmin['unfinished']
  /** @deprecated Use `once.admin.unaccounted`. */
  unaccounted: OnceAdmin['unaccounted']
  /** @deprecated Use `once.admin.accountFor`. */
  accountFor: OnceAdmin['accountFor']
  /** @deprecated Use `once.admin.history`. */
  history: OnceAdmin['history']
  /** @deprecated Use `once.admin.purge`. */
  purge: OnceAdmin['purge']
}

export function deprecatedMembers(admin: OnceAdmin): DeprecatedMembers {
  const moved: DeprecatedMembers & Partial<OnceAdmin> = { ...admin }
  delete moved.routeCounts
  delete moved.undo
  return moved
}
