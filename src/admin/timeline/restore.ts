/**
 * Restore: what `restored` has counted for an operation in doubt, so that its timeline does not tell it as a fact.
 *
 * @module
 */

import { type LostWindow, RESTORED_STEP } from '../../contracts/store/job/lost-window.ts'
import type { LinkedOperation } from './linked-operation.ts'

/** The window, and since when the operation is in doubt. Undefined if it is not. */
export function doubtOf({ steps, lineage }: LinkedOperation): (LostWindow & { readonly sinceMs: number }) | undefined {
  const window = steps.find(({ name }) => name === RESTORED_STEP)?.result
  const sinceMs = Math.floor(lineage.steps.find(({ name }) => name === RESTORED_STEP)?.createdAtMs ?? 0)
  return window ? { ...(JSON.parse(window) as LostWindow), sinceMs } : undefined
}

/** Whether the attempt with this fence was only assumed by a restore, or was cut off by it. */
export function isBeforeRestore(operation: LinkedOperation, fence: bigint): boolean {
  const claimMs = operation.history.find((one) => one.event === 'takenOver' && one.fence === fence)?.atMs ?? -1
  return claimMs < (doubtOf(operation)?.sinceMs ?? -1)
}
