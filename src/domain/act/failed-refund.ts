/**
 * Failed refund: a provider has reported that a refund which it had accepted did not reach the customer. The money is still owed, so
 * the call is listed for a person.
 *
 * @module
 */

import type { Changing, Decision } from '../../contracts/store/job/job-changes.ts'
import type { View } from '../../contracts/store/job/job-view.ts'
import { perform } from './perform.ts'

/** `notFound`: the job has stored no such call. */
type Answer = 'listed' | 'notFound'

/** @param idHashes - Of the refund's id, for each key that may have encrypted its call. */
export function listFailedRefund<Tx>(
  jobs: Changing<Tx>,
  id: string,
  idHashes: readonly number[],
  tx?: Tx,
): Promise<Answer | 'busy'> {
  const query = { doing: 'listing a failed refund', id, withCalls: true, withListed: true, ignoresOwner: true }
  return perform(jobs, query, (view) => decide(view, idHashes), { tx })
}

function decide({ jobs: [job], listed }: View, idHashes: readonly number[]): Decision<Answer> {
  const step = job?.steps.findLast(({ effect }) => idHashes.includes(effect?.idHash ?? -1))
  if (job === undefined || step?.effect === undefined) return { answer: 'notFound' }
  const { name } = step
  // A repeated report must not bring back an entry that a person has accounted for.
  if (listed.some(({ effect, cause }) => effect === name && cause === 'failed')) return { answer: 'listed' }
  const { providerKey } = step.effect
  const writes = [{ do: 'listCall', name, providerKey, applied: false, cause: 'failed' }] as const
  return { answer: 'listed', jobs: [{ id: job.id, writes }] }
}
