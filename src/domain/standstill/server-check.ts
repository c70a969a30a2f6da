/**
 * Server check: while a store checks a new server for lost commits, due work waits although its workers and relays run.
 *
 * @module
 */

import type { Standstill } from '../../contracts/store/admin/inspector.ts'
import type { Store } from '../../contracts/store/store.ts'

/** Leaves out the groups that wait for the check, which has a finding of its own. */
export async function withoutServerCheck(
  store: Store<unknown>,
  groups: readonly Standstill[],
): Promise<readonly Standstill[]> {
  const others = groups.filter(({ state }) => state !== 'no-worker' && state !== 'no-relay')
  if (others.length === groups.length) return groups
  return (await (await store.lostCommits?.())?.checkMs()) === undefined ? groups : others
}
