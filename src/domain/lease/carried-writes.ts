/**
 * Carried writes: stores them one by one, for a store that cannot commit them with the write that carries them.
 *
 * @module
 */

import type { JobStore, Lease } from '../../contracts/store/job/job-store.ts'

export type SingleWrites = Pick<JobStore<unknown>, 'changeEffect' | 'writeStep'> &
  Pick<JobStore<unknown>['left'], 'judge'>

/** Calls `write` after the writes that the lease carries are stored. */
export async function afterCarried<Answer>(
  store: SingleWrites,
  { carried, ...lease }: Lease,
  write: () => Answer | Promise<Answer>,
): Promise<Answer | 'fenced' | 'unresolved'> {
  const { answer, settled, step } = carried ?? {}
  if (answer !== undefined) {
    const changed = await store.changeEffect(lease, answer.name, answer.change)
    if (changed !== 'stored') return changed === 'unresolved' ? changed : 'fenced'
  }
  if (settled !== undefined) {
    const judged = await store.judge(lease, new Map(settled.map((name) => [name, 'settled'])))
    if (judged !== 'stored') return judged
  }
  if (step !== undefined) {
    const written = await store.writeStep(lease, step)
    if (written !== 'stored' && written !== 'exists') return written
  }
  return await write()
}
