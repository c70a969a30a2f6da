/**
 * Active keepers: how a cancel reaches the owners in a process, without loading their code.
 *
 * @module
 */

import type { JobStore } from '../../contracts/store/job/job-store.ts'
import { processWide } from '../../shared/process-wide.ts'

interface Keeper {
  check(keyId: string): Promise<void>
}

const active = /* @__PURE__ */ processWide('active keepers', () => new WeakMap<object, Set<Keeper>>())

/** The keepers of callers and workers on this store whose timer runs. */
export function activeOn(store: object): Set<Keeper> {
  const found = active.get(store) ?? new Set()
  active.set(store, found)
  return found
}

/** Workers of other processes hear this like the name of a kind, which never begins so. */
export function cancelNotice(keyId: string): string {
  return `#${keyId}`
}

export function cancelledIdIn(notice: string): string | undefined {
  return notice.startsWith('#') ? notice.slice(1) : undefined
}

/** Calls `check` of each of them. Never rejects. */
export async function checkLeasesOf(store: Pick<JobStore<unknown>, 'renew'>, keyId: string): Promise<void> {
  await Promise.all([...activeOn(store)].map((keeper) => keeper.check(keyId)))
}
