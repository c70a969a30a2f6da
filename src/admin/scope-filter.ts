/**
 * The condition `scope` of filters.
 *
 * @module
 */

import { type ScopeInput, scopeParts } from '../domain/operation/identity.ts'
import { unsupportedByStore } from '../shared/unsupported-by-store.ts'

/** Returns a test of whether a stored scope begins with these parts. The closing quote keeps `acme` apart from `acme-2`. */
export function withinScope(scope: ScopeInput | undefined): (stored: string | undefined) => boolean {
  if (scope === undefined) return () => true
  const start = JSON.stringify(scopeParts(scope)).slice(0, -1)
  return (stored) => {
    if (stored === undefined) throw unsupportedByStore(new TypeError('this store cannot filter by scope'))
    return stored.startsWith(start)
  }
}
