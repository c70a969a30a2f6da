/**
 * Cause: what a new job stores about the work that starts it. ../start/start.ts applies it to every start.
 *
 * @module
 */

import type { Family } from '../../../contracts/store/job/family.ts'
import type { NewJob } from '../../../contracts/store/job/new-job.ts'
import type { OperationIdentity } from '../../../contracts/store/operation/operation-store.ts'
import { causesAfter } from '../../stored/causes.ts'
import type { Cause } from '../../transaction/links.ts'

/** The job to which the package itself ties a new one, as a child or as a refund. */
export interface Tie extends Pick<Family, 'parentStartMs'> {
  readonly parent: string
  /** Of a refund. Its payer need not be the work around the start. */
  readonly payer?: Cause | undefined
}

/** Of a payer that has not started the refund itself. The store adds the causes of that job. */
export function absentPayer({ id, scope }: OperationIdentity): Tie {
  return { parent: id, payer: { causes: causesAfter([{ id, scope }]) } }
}

/**
 * @param around - Of the work or step around the start.
 * @param isLinked - The record of that work will link the job. Otherwise a timeline finds it only by its `parent`.
 * @internal
 */
export function lineageOf(
  around: Cause | undefined,
  tie: Tie | undefined,
  isLinked: boolean,
): Pick<NewJob, 'startedBy' | 'family' | 'mayBeInDoubt'> {
  const { payer, parent = isLinked ? undefined : around?.stepOf, parentStartMs } = tie ?? {}
  // A timeline trusts a starter only if that leads back to the job.
  const startedBy = isLinked || parent !== undefined ? (around?.startedBy ?? payer?.startedBy) : undefined
  const causes = payer === undefined || startedBy === parent ? [around ?? payer] : [payer, around]
  const text = causes.flatMap((one) => one?.causes ?? []).join(' ')
  if (text === '') return {}
  const family = { causes: text, parent, parentStartMs }
  return { startedBy, family, ...((around ?? payer)?.isInDoubt === true && { mayBeInDoubt: true }) }
}
