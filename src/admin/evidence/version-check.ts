/**
 * Version check: an act that names the version which the operator saw is refused if the operation has changed.
 *
 * @module
 */

import type { PartAct, VersionedAct } from '../../contracts/store/admin-act.ts'
import type { Store } from '../../contracts/store/store.ts'
import { describe } from '../../shared/options.ts'
import { unsupportedByStore } from '../../shared/unsupported-by-store.ts'

/** Null if the store has no versions, or no such operation. Read it before the data that it stands for. */
export async function versionOf(store: Store<unknown>, id: string): Promise<string | null> {
  return (await (await store.evidence?.())?.version(id)) ?? null
}

/** @throws {TypeError} A store that ignored the version would act on a changed operation. */
export function checkVersion(store: Store<unknown>, { ifVersion }: VersionedAct): void {
  if (ifVersion === undefined) return
  if (typeof ifVersion !== 'string' || !/^[0-9a-f]{12}$/.test(ifVersion)) {
    throw new TypeError(
      `ifVersion takes the version from show, which has 12 hexadecimal digits, got ${describe(ifVersion)}`,
    )
  }
  if (store.evidence === undefined)
    throw unsupportedByStore(
      new TypeError(`ifVersion needs a store with versions, and the store "${store.name}" has none`),
    )
}

/** @throws {TypeError} The caller would rely on a check that does not happen. */
export function refuseVersion(where: string, { ifVersion }: VersionedAct): void {
  if (ifVersion !== undefined) throw new TypeError(`${where}: ifVersion is only for an act on an operation`)
}

/** @param act - Passes its argument or `ifVersion` to the store, which compares the version atomically. */
export async function unlessChanged<Answer>(
  store: Store<unknown>,
  id: string,
  { actor, reason, ifVersion }: VersionedAct,
  act: (by: PartAct) => Promise<Answer>,
): Promise<Answer | 'changed' | 'notFound'> {
  if (ifVersion === undefined) return await act({ actor, reason })
  const version = await versionOf(store, id)
  if (version !== ifVersion) return version === null ? 'notFound' : 'changed'
  const answer = await act({ actor, reason, seen: { id, version } })
  return answer === 'busy' && (await versionOf(store, id)) !== ifVersion ? 'changed' : answer
}
