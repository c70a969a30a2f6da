/**
 * Members of `once` that have moved to `once.admin`. They keep working at their earlier place.
 *
 * @module
 */

import type { LiveAdmin } from '../admin/admin-type.ts'
import type { ResolveReference } from '../admin/reference.ts'

export interface DeprecatedMembers {
  /** @deprecated Use `once.admin.resolve`. Here `final` is the default, unless `wholeOperation` is set. */
  resolve: LiveAdmin['resolve']
  /** @deprecated Use `once.admin.redrive`. */
  redrive: LiveAdmin['redrive']
  /** @deprecated Use `once.admin.quarantined`. */
  quarantined: LiveAdmin['quarantined']
  /** @deprecated Use `once.admin.redriveMessages`. */
  redriveMessages: LiveAdmin['redriveMessages']
  /** @deprecated Use `once.admin.discardMessages`. */
  discardMessages: LiveAdmin['discardMessages']
  /** @deprecated Use `once.admin.unfinished`. */
  unfinished: LiveAdmin['unfinished']
  /** @deprecated Use `once.admin.unaccounted`. */
  unaccounted: LiveAdmin['unaccounted']
  /** @deprecated Use `once.admin.accountFor`. */
  accountFor: LiveAdmin['accountFor']
  /** @deprecated Use `once.admin.history`. */
  history: LiveAdmin['history']
  /** @deprecated Use `once.admin.purge`. */
  purge: LiveAdmin['purge']
}

export function deprecatedMembers(admin: DeprecatedMembers): DeprecatedMembers {
  const { redrive, quarantined, redriveMessages, discardMessages } = admin
  const { unfinished, unaccounted, accountFor, history, purge } = admin
  return {
    unfinished,
    history,
    // Programs that use this name know no undo, and may run next to releases that cannot read a provisional outcome.
    resolve: (reference, ...rest) =>
      admin.resolve(isPlainOperation(reference) ? { final: true, ...reference } : reference, ...rest),
    redrive,
    unaccounted,
    accountFor,
    quarantined,
    redriveMessages,
    discardMessages,
    purge,
  }
}

function isPlainOperation(reference: ResolveReference): boolean {
  if (typeof reference !== 'object' || reference === null) return false
  return !('providerKey' in reference || 'wholeOperation' in reference) && reference.effect === undefined
}
