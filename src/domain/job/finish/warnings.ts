/**
 * Warnings about jobs that finish the operation of a caller.
 *
 * @module
 */

import { commandOf } from '../../../shared/cli-command.ts'
import { isOnceError } from '../../../shared/errors.ts'
import type { Reporter } from '../../../shared/reporter.ts'
import type { EffectRefused } from '../../effect/refused-error.ts'
import { finisherOf } from '../../operation/unfinished-request-data.ts'
import { factsOf, named, type Subject } from '../../operation/warning-subject.ts'
import { isDecline } from '../../payment/decline.ts'

/** Reports a released job if it does not fit the steps that its caller has stored. */
export function reportOtherSteps(
  reporter: Reporter,
  { id, kind, error }: Subject & { readonly error?: unknown },
): void {
  const name = finisherOf(kind)
  if (name === undefined || !isOnceError(error, 'STEP_CHANGED')) return
  // The rest of the message is advice for a changed deploy.
  const [difference] = error.message.split(/[;\n]|\. /)
  const cause = `Job "${name}" cannot finish operation ${id}: ${difference}. No step was repeated`
  const next = `Give the job the steps and requests of the first handler, then run ${commandOf(`finish ${id} --job ${name}`)}`
  reporter.failed('finish-steps-differ', `${cause}. ${next}`, name, factsOf({ id, kind }, error))
}

/** An earlier step may have charged the customer, who is not there to see the refusal. */
export function reportRefusedCall(reporter: Reporter, job: Subject, error: EffectRefused): void {
  if (isDecline(error)) return
  const { effect } = error
  const cause = `${named(job)} ends its request with 402, because the provider refused effect "${effect}"`
  const next = `Earlier steps stay unless op.onRejected undoes them; \`npx --no effectively-once show ${job.id}\` lists them`
  reporter.failed('effect-refused', `${cause}. ${next}`, `${job.kind} ${effect}`, { ...factsOf(job), effect })
}
