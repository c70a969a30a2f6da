/**
 * Start after cancel: `cancel` and then `start` look like a way to move a timer, but the key stays in use, and the timer is gone.
 *
 * A late duplicate of the first start also finds a cancelled job, and is no mistake. So only a start that closely follows the
 * cancel in the same process is refused. A duplicate that comes so early succeeds when it is repeated.
 *
 * @module
 */

import { inOwnWords } from '../../../shared/error-name.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import { type WorkInTransaction, workInTransaction } from '../../transaction/current-work.ts'

const CANCELS_MAX = 100
const CLOSELY_MS = 5_000

/** A cancel holds for its `once` after the commit. Before that it holds only for its own work, which may be rolled back. */
type Holder = Reporter | WorkInTransaction

/** The monotonic instants of the last cancels, by the job's id. */
const cancels = new WeakMap<Holder, Map<string, number>>()

export function noteCancel(holder: Holder, id: string): void {
  const recent = cancels.get(holder) ?? new Map<string, number>()
  cancels.set(holder, recent.set(id, performance.now()))
  const [oldest = ''] = recent.keys()
  if (recent.size > CANCELS_MAX) recent.delete(oldest)
}

/** For a start with a delay or a replacement that has found its key in use. */
export function refuseRestart(reporter: Reporter, kind: string, id: string): void {
  const work = workInTransaction()
  const cancelledMs = (work?.open === true ? cancels.get(work)?.get(id) : undefined) ?? cancels.get(reporter)?.get(id)
  if (cancelledMs === undefined || performance.now() - cancelledMs > CLOSELY_MS) return
  const cause = `Job "${kind}" (${id}) cannot be started directly after its cancel, because its key stays in use`
  const next =
    "To move a waiting job, do not cancel it: start it with whenExists: 'replace'. After a cancel, use a new key"
  throw inOwnWords(new TypeError(`${cause}. ${next}`))
}
