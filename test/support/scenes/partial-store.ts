/** The memory store as other databases would be: with fewer parts, and with other traits. */
import type { OperationPart, PartialStore } from '../../../src/contracts/store/partial-store.ts'
import type { StoreTraits } from '../../../src/contracts/store/traits.ts'
import { type MemoryStore, type MemoryTx, memory } from '../../../tools/memory/store/index.ts'

export type BareOperations = Omit<
  OperationPart<MemoryTx>,
  'statement' | 'assertTransaction' | 'addIn' | 'claimIn' | 'lookupIn' | 'succeedIn'
>

export interface BareStore extends Pick<PartialStore<MemoryTx>, 'name' | 'traits' | 'migrate' | 'check'> {
  readonly operations: BareOperations
}

/** Has only what the contract requires. Spread it to add parts of `whole`. */
export function bareStore(
  whole: MemoryStore = memory(),
  traits: StoreTraits = {},
  replaced: Partial<BareOperations> = {},
): BareStore {
  const operations = whole.operations as Required<MemoryStore['operations']>
  return {
    name: 'bare',
    traits,
    operations: {
      openGuarded: (attempt, options) => operations.openGuarded(attempt, options),
      lookup: (id) => operations.lookup(id),
      running: (id) => operations.running(id),
      verifyCommit: (attempt, boundMs) => operations.verifyCommit(attempt, boundMs),
      failureOf: (error) => operations.failureOf(error),
      purge: (batch) => operations.purge(batch),
      overdueMs: (graceMs) => operations.overdueMs(graceMs),
      ...replaced,
    },
    migrate: () => whole.migrate(),
    check: () => whole.check(),
  }
}
