/**
 * Lost commits: their entries in `list`, and a check for them that lasts.
 *
 * @module
 */

import { CHECK_LASTS_MS } from '../../contracts/store/admin/lost-commits.ts'
import type { Store } from '../../contracts/store/store.ts'
import type { Finding } from '../../domain/standstill/finding.ts'

export async function lostCommitFindings(store: Store<unknown>): Promise<Finding[]> {
  const part = await store.lostCommits?.()
  const checkMs = (await part?.checkMs()) ?? 0
  const check: Finding = { of: 'operations', state: 'server-check', name: 'new server', oldestMs: checkMs }
  const losses = ((await part?.open()) ?? []).map(
    ({ from, to, possible, ageMs }): Finding => ({
      of: 'operations',
      state: 'commits-lost',
      name: `from ${from ?? 'the backup'} to ${to}`,
      oldestMs: ageMs,
      loss: { from, to, ...(possible && { possible }) },
    }),
  )
  return checkMs >= CHECK_LASTS_MS ? [...losses, check] : losses
}
