/**
 * Failed refund: a provider has reported that a refund which it had accepted did not reach the customer. The money is still owed, so
 * the call is listed for a person.
 *
 * @module
 */

import type { Changing, Decision } from '../../contracts/store/job/job-changes.ts'
import type { View } from '../../contracts/store/job/job-view.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { inOwnWords } from '../../shared/error-name.ts'
import { hashOf } from '../stored/call-hashes.ts'
import { perform } from './perform.ts'

/** `notFound`: the job has stored no such call. */
type Answer = 'listed' | 'notFound'

interface Refund {
  readonly kind: string
  /** Of its job. */
  readonly id: string
  readonly refundId: string
  readonly ring: KeyRing | undefined
}

/** @throws {Error} */
export async function listFailedRefund<Tx>(
  jobs: Changing<Tx>,
  { kind, id, refundId, ring }: Refund,
  tx?: Tx,
): Promise<void> {
  const query = { doing: 'listing a failed refund', id, withCalls: true, withListed: true, ignoresOwner: true }
  const idHashes = [undefined, ...(ring?.keys.values() ?? [])].map((key) => hashOf(refundId, key))
  const answer = await perform(jobs, query, (view) => decide(view, idHashes), { tx })
  if (answer === 'listed') return
  const advice = 'It may still be running. If the refund was made elsewhere, pay the customer in another way'
  throw inOwnWords(new Error(`The job "${kind}" has not stored this failed refund (${answer}). ${advice}`))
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
