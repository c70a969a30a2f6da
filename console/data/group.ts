/**
 * Group: the filter that lists a group of Attention. It misses no row of the group. It may list more if the state depends on
 * time or on other rows, as `no-worker` does, so the page offers no bulk act by it.
 *
 * @module
 */

import type { BulkFilter } from '../../src/admin/bulk/filter.ts'
import type { Standstill } from '../../src/contracts/store/admin/inspector.ts'

const STORED_CAUSES = ['no-queue', 'broker-refuses', 'unconfirmed', 'handler-fails', 'no-handler']

export function filterOfGroup({ of, state, name, consumer }: Standstill): BulkFilter | undefined {
  if (of === 'operations') {
    const named = { of, kind: name, exact: true }
    if (state === 'unknown' || state === 'refused') return { ...named, waiting: false, cause: state }
    if (state === 'parked') return { ...named, waiting: false }
    return /^(job-|no-worker)/.test(state) ? { ...named, waiting: true } : undefined
  }
  if (of !== 'inbox' && of !== 'outbox') return undefined
  const place = of === 'inbox' ? { of, consumer } : { of }
  // The name is that of the message which stops the key, and those that wait for it may have others.
  if (state === 'key-stopped') return { ...place, waiting: true, cause: of === 'outbox' ? state : undefined }
  const named = { ...place, topic: name || undefined, exact: true }
  if (state === 'quarantined') return { ...named, waiting: false }
  if (STORED_CAUSES.includes(state)) return { ...named, waiting: true, cause: state }
  return of === 'inbox' ? { ...named, waiting: true } : undefined
}
