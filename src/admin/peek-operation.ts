/**
 * Peek: an operator's look at an operation. Unlike a caller's look-up, it leaves a provisional outcome undoable.
 *
 * @module
 */

import type { FoundRecord } from '../contracts/store/operation/operation-store.ts'
import type { Store } from '../contracts/store/store.ts'
import { unsupportedByStore } from '../shared/unsupported-by-store.ts'

export async function peek(
  store: Store<unknown>,
  id: string,
  partition?: string,
): Promise<Pick<FoundRecord, 'scope' | 'state'> | undefined> {
  // "Not found" would be wrong for a record that lies in its caller's partition.
  if (store.traits?.partitioned === true && partition === undefined) {
    throw unsupportedByStore(
      new TypeError('a partitioned store finds an operation only by once.admin.show({ scope, key, partition })'),
    )
  }
  return (await store.repairs?.provisional(id)) ?? (await store.operations.lookup(id, partition))
}
