/**
 * Doubt first: a due job whose call is in doubt goes before the backlog, in which its provider would forget its key.
 *
 * A crash or a stop leaves such a job too, and no index has them. So a worker with a backlog reads each job once after it has become due.
 * A worker without a backlog reads nothing.
 *
 * @module
 */

import type { ClaimableKind } from '../../../contracts/store/job/job-store.ts'
import type { Overdue, OverdueKind } from '../../../contracts/store/job/overdue.ts'

const BACKLOG_MS = 1_000
/** A job is due from its write, but visible only from its commit. */
const COMMIT_MS = 500
/** For one look. The next look reads on. */
const JOBS_MAX = 20_000

/** By store, and then by kind and version: the due time up to which the workers of this process have read. */
const readUntil = /* @__PURE__ */ new WeakMap<object, Map<string, number>>()

/** @throws The errors of the store. */
export async function putDoubtFirst(
  store: Pick<Overdue, 'moveDoubtAhead'>,
  claimable: readonly ClaimableKind[],
  overdue: readonly OverdueKind[],
): Promise<void> {
  const queues = overdue.flatMap((queue) => {
    const own = claimable.find(({ kind, version }) => kind === queue.kind && version === queue.version)
    return own === undefined ? [] : { ...queue, headStartMs: own.headStartMs ?? 0 }
  })
  if (queues.every(({ overdueMs }) => overdueMs < BACKLOG_MS)) return
  const firstMs = Math.max(...queues.map(({ overdueMs, headStartMs }) => overdueMs + headStartMs))
  const byQueue = readUntil.getOrInsertComputed(store, () => new Map())
  for (const { kind, version, headStartMs } of queues) {
    const name = `${kind} ${version}`
    const scan = { kind, version, afterMs: byQueue.get(name) ?? 0, limit: JOBS_MAX }
    const { nowMs, cutAtMs } = await store.moveDoubtAhead({ ...scan, overdueMs: firstMs - headStartMs + BACKLOG_MS })
    byQueue.set(name, Math.min(nowMs - COMMIT_MS, cutAtMs ?? nowMs))
  }
}
