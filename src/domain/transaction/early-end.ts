/**
 * The rule by which the verdict of a guarded transaction ends it.
 *
 * @module
 */

import type { AnyVerdict } from '../../contracts/store/transaction/guarded-transaction.ts'

/** The end that a verdict forces; undefined if the work may run. A batch runs if one of its messages is new. */
export function endByVerdict(verdict: AnyVerdict): 'refused' | 'fenced' | undefined {
  if (typeof verdict !== 'string') return verdict.includes('new') ? undefined : 'refused'
  if (verdict === 'claimed' || verdict === 'held') return undefined
  return verdict === 'fenced' ? 'fenced' : 'refused'
}
