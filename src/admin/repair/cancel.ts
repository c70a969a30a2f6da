/**
 * The flow of `once.admin.cancel`.
 *
 * @module
 */

import type { JobRecord } from '../../contracts/store/job/job-store.ts'
import type { CancelAnswer } from '../../domain/act/cancel.ts'
import { cancelAlone } from '../../domain/job/cancel/cancel.ts'
import { cancelledEnding, hasCaller } from '../../domain/job/cancel/outcome.ts'
import { knownKeyRings } from '../../domain/job/encryption/known-key-rings.ts'
import { idsOfLatestRuns } from '../../domain/job/family/newest-runs.ts'
import { callerOf, encryptedPart } from '../../domain/job/finish/caller-data.ts'
import { storedOutcome } from '../../domain/job/step/cancelled-outcome.ts'
import type { Engine } from '../../domain/operation/engine.ts'
import type { KeyRing } from '../../encryption/key-ring.ts'
import { opens } from '../../encryption/text.ts'
import { refuseUnknownOptions } from '../../shared/options.ts'
import { checkAct, flagOf, type VersionedActOptions } from '../actor-and-reason.ts'
import { checkVersion, unlessChanged } from '../evidence/version-check.ts'
import { findId, type OperationReference } from '../reference.ts'
import { payoutLines } from './made-payouts.ts'
import { CANCEL_ANSWERS, CANCEL_IS_FINAL, callsAfterCancel, NOTHING_CHANGED } from './notices.ts'
import { explain, nextLine } from './read-state-for-notice.ts'
import { retentionOf } from './retention-after-repair.ts'

export interface CancelOptions extends VersionedActOptions {
  /** Returns the answer, and changes nothing. Default false. */
  readonly dryRun?: boolean | undefined
  /** If false, a keyed call in doubt is not repeated. Without `reconcile` it then waits for `resolve`. Default true. */
  readonly resend?: boolean | undefined
}

export async function cancel<Tx>(
  engine: Engine<Tx>,
  reference: OperationReference,
  options: CancelOptions,
): Promise<CancelAnswer | 'changed'> {
  checkAct(options)
  // A misspelt `dryRun` must not cancel.
  refuseUnknownOptions('once.admin.cancel', options, ['actor', 'reason', 'onNotice', 'dryRun', 'resend', 'ifVersion'])
  checkVersion(engine.store, options)
  const dryRun = flagOf('once.admin.cancel dryRun', options.dryRun)
  const withholds = !flagOf('once.admin.cancel resend', options.resend ?? true)
  const id = await findId(engine.store, reference)
  if (id === undefined) return 'notFound'
  const job = await engine.store.jobs.find(id)
  const ending = cancelledEnding(job, job && ringOf(engine, job))
  const retention = await retentionOf(engine, id, job)
  const outcome = storedOutcome(ending, retention.retentionMs)
  const act = { actor: options.actor, reason: options.reason, ifVersion: options.ifVersion }
  const answer = await unlessChanged(engine.store, id, act, () =>
    cancelAlone(engine, { id, withRuns: !('id' in reference), outcome, act, dryRun, withholds }),
  )
  await explain(engine, options, { answer }, async () => {
    const [runId = id] = 'id' in reference ? [] : await idsOfLatestRuns(engine.store.jobs.families, [id])
    const isUnfinished = answer === 'decided' && (await engine.store.jobs.find(runId)) !== undefined
    if (isUnfinished) return await payoutLines(engine, runId)
    if (answer === 'decided' || answer === 'notFound' || answer === 'busy' || answer === 'changed')
      return [CANCEL_ANSWERS[answer]]
    const details = answer === 'cancelled' ? retention.lines : [callsAfterCancel(options.resend)]
    const what = [CANCEL_ANSWERS[answer], ...details].join(' ')
    if (dryRun) return [NOTHING_CHANGED, what, ...(await payoutLines(engine, runId))]
    // The key may name an earlier run that is finished.
    const isOpen = answer !== 'cancelled' && job !== undefined
    return [what, ...(isOpen ? [await nextLine(engine, id)] : []), CANCEL_IS_FINAL]
  })
  return answer
}

/** The keys of the route, if this process has them. Its response has no data of users, so it may also be stored without. */
function ringOf<Tx>(engine: Engine<Tx>, job: JobRecord): KeyRing | undefined {
  const part = hasCaller(job) ? encryptedPart(job.id, callerOf(job), []) : undefined
  return (part && knownKeyRings(engine).find((ring) => opens(part.text, part.place, ring))) ?? engine.ring
}
