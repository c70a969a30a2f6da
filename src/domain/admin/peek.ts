/**
 * Peek: an operator's look at an operation. Unlike a caller's look-up, it leaves a provisional outcome undoable.
 *
 * @module
 */

import type { FoundRecord } from '../../contracts/store/operation.ts'
import type { Store } from '../../contracts/store/store.ts'

export async function peek(
  store: Store<unknown>,
  id: string,
): Promise<Pick<FoundRecord, 'scope' | 'state'> | undefined> {
  return (await store.repairs?.provisional(id)) ?? (await store.operations.lookup(id))
}
