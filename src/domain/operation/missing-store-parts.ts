/**
 * Missing store parts: the flows see a whole store. A missing part has a stand-in, in which maintenance finds nothing, and whose other
 * methods fail with one sentence. Entry points call `requirePart` first, so that users get it at the start.
 *
 * @module
 */

import type { PartialStore } from '../../contracts/store/partial-store.ts'
import type { Store } from '../../contracts/store/store.ts'
import type { StoreTraits } from '../../contracts/store/traits.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { unsupportedByStore } from '../../shared/unsupported-by-store.ts'
import { withOverrides } from '../../shared/with-overrides.ts'

/** `claimIn` stands for all methods that work in a transaction of the application. */
export type Part = 'outbox' | 'inbox' | 'jobs' | 'progress' | 'statement' | 'claimIn'

export interface Parts {
  readonly name: string
  readonly missing: readonly Part[]
}

const none = async () => []
const zero = async () => 0
const purged = async () => ({ removed: 0 })
const STAND_INS = {
  outbox: {
    notifier: { notify() {} },
    quarantined: none,
    purgeHistory: purged,
    overdueHistoryMs: zero,
    isForeign: async () => false,
    presence: { read: none, write: zero },
    capture: { state: async () => ({ stopped: [] }) },
  },
  inbox: { listQuarantine: none, purgeMarks: purged, overdueMarksMs: zero },
  jobs: {
    list: none,
    steps: none,
    history: none,
    unaccounted: none,
    refused: { page: none, find: async () => {} },
    left: { listed: none, operations: none },
    find: async () => {},
  },
  progress: { schedules: async () => ({ lines: [] }) },
}

export function completed<Tx>(given: PartialStore<Tx>): { readonly store: Store<Tx>; readonly parts: Parts } {
  const absent = (Object.keys(STAND_INS) as (keyof typeof STAND_INS)[]).filter((part) => given[part] === undefined)
  const methods = (['statement', 'claimIn'] as const).filter((method) => given.operations[method] === undefined)
  const parts = { name: given.name, missing: [...absent, ...methods] }
  const standIns = absent.map((part) => {
    const refuse = async () => requirePart(parts, 'This call', part)
    return [part, new Proxy(STAND_INS[part], { get: (own, name) => Reflect.get(own, name) ?? refuse })]
  })
  const store = given as Store<Tx>
  return { store: absent.length === 0 ? store : withOverrides(store, Object.fromEntries(standIns)), parts }
}

/** @throws {TypeError} The store lacks the part. */
export function requirePart({ name, missing }: Parts, feature: string, part: Part): void {
  if (!missing.includes(part)) return
  throw unsupportedByStore(
    inOwnWords(new TypeError(`${feature} needs a store with ${part}, and the store "${name}" has none`)),
  )
}

/**
 * A store without partitions refuses one, because ignoring it would merge keys that the caller takes for separate ones.
 *
 * @throws {TypeError} The store needs a partition and `given` is undefined, or the reverse.
 */
export function refuseWrongPartition({ partitioned = false }: StoreTraits, where: string, given: unknown): void {
  if (partitioned === (given !== undefined)) return
  throw new TypeError(
    partitioned
      ? `${where} needs partition, because this store commits only within one partition`
      : `${where} takes no partition, because this store has none`,
  )
}
