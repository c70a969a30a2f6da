/**
 * Lost commits: their entries in `list`.
 *
 * @module
 */

import type { Store } from '../../contracts/store/store.ts'
import type { Finding } from '../../domain/standstill/finding.ts'

export async function lostCommitFindings(store: Store<unknown>): Promise<Finding[]> {
  const losses = (await (await store.lostCommits?.())?.open()) ?? []
  return losses.map(({ from, to, possible, ageMs }) => ({
    of: 'operations',
    state: 'commits-lost',
    name: `from ${from ?? 'the backup'} to ${to}`,
    oldestMs: ageMs,
    loss: { from, to, ...(possible && { possible }) },
  }))
}
